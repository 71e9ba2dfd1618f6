"""Other users of the machine cannot read the data of a node."""


def test_a_new_and_an_existing_directory_are_closed_to_other_users(fresh_node):
    folders = [fresh_node.directory / name for name in (".", "engine", "tmp")]
    assert [folder.stat().st_mode & 0o777 for folder in folders] == [0o700] * 3
    fresh_node.kill()
    for folder in folders:
        folder.chmod(0o775)
    fresh_node.start()
    assert [folder.stat().st_mode & 0o777 for folder in folders] == [0o700] * 3
