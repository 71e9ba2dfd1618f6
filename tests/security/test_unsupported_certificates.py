"""Certificates of X.509 version 1 and keys of P-521 get one line that says what is wrong."""

import subprocess

from test_logins import login

from harness import eventually, holdfast, psql


def make(certs, name, subject, curve="P-256", is_version_1=False):
    """Signs a certificate with the authority of the directory."""
    def openssl(command):
        subprocess.run(["openssl", *command.split()], cwd=certs.folder, check=True, capture_output=True)

    openssl(f"req -new -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout {name}.key "
            f"-out request -subj /CN={subject}")
    (certs.folder / "extensions").write_text("basicConstraints=CA:FALSE")
    openssl(f"x509 -req -in request -CA ca.crt -CAkey ca.key -out {name}.crt -extfile extensions")
    if is_version_1:
        # Newer versions of openssl make version 1 only on request, and older ones do not know that option.
        old = subprocess.run(["openssl", "req", "-help"], capture_output=True, text=True, check=False)
        option = "-x509v1" if "-x509v1" in old.stdout + old.stderr else "-x509"
        openssl(f"req {option} -config /dev/null -key {name}.key -subj /CN={subject} -CA ca.crt -CAkey ca.key -out {name}.crt")
    return {"sslcert": str(certs.folder / f"{name}.crt"), "sslkey": str(certs.folder / f"{name}.key")}


def test_a_node_says_why_it_does_not_start(certs, tmp_path):
    def refusal():
        status, said = holdfast("start", "--data-dir", tmp_path / "data", *certs.flags)
        assert status == 2 and len(said.splitlines()) == 1
        return said

    make(certs, "node", "node", is_version_1=True)
    assert "node.crt is of X.509 version 1" in refusal()
    make(certs, "node", "node", curve="P-521")
    assert "node.crt has a P-521 key" in refusal()
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-521 -nodes -keyout ca.key -out ca.crt -subj /CN=big"
    subprocess.run(new.split(), cwd=certs.folder, check=True, capture_output=True)
    make(certs, "node", "node")
    assert "is signed by the authority `CN=big`, which has a P-521 key" in refusal()
    assert "the authority has a P-521 key" in holdfast("cert", "create-client", "ann", *certs.flags)[1]


def test_the_certificate_of_a_client_is_logged_and_proves_nothing(start, certs):
    node = start(certs=certs)
    psql(node.url(), "-c", "CREATE ROLE ann LOGIN PASSWORD 'pencil'")
    assert login(node, "ann", **make(certs, "good", "ann")) == "ann"
    assert login(node, "ann", **make(certs, "old", "ann", is_version_1=True)) != "ann"
    eventually(lambda: "the certificate of a client is of X.509 version 1" in node.log.read_text())
    big = make(certs, "big", "ann", curve="P-521")
    for version in ("TLSv1.2", "TLSv1.3"):
        assert "no password supplied" in login(node, "ann", ssl_max_protocol_version=version, **big)
        assert login(node, "ann", ssl_max_protocol_version=version, password="pencil", **big) == "ann"
    eventually(lambda: "the certificate of a client has a P-521 key" in node.log.read_text())
