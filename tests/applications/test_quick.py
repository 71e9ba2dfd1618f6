"""Two applications that need only seconds. `python -m applications` runs all of them."""

import pytest

from applications.catalog import run_application
from applications.run import Failed


@pytest.mark.long
@pytest.mark.parametrize("name", ["sequelize", "typeorm"])
def test_application(name, database, tmp_path):
    try:
        run_application(name, tmp_path, database)
    except Failed as error:
        pytest.fail(f"{error}\n{(tmp_path / 'log').read_text()[-4000:]}")
