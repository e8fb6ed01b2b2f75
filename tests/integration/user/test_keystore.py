"""Java reads the keystore that a User with ``strimziKeys`` gets."""

import shutil
import subprocess
from datetime import UTC, datetime
from pathlib import Path

from sluice.engine.user.secret import new_password
from sluice.kube.pkcs12 import build_keystore
from sluice.kube.pki import issue_certificate, make_authority


def run_keytool(*arguments: str | Path) -> str:
    keytool = shutil.which("keytool")
    assert keytool is not None, "this test needs Java: run `make setup`"
    return subprocess.run(
        [keytool, "-J-Duser.language=en", *arguments], capture_output=True, text=True, check=True
    ).stdout


def test_java_decrypts_the_key_with_the_keystores_password(tmp_path: Path) -> None:
    now = datetime.now(UTC)
    pair = issue_certificate(make_authority("clients", now), "shop", (), now)
    password = new_password()
    original = tmp_path / "user.p12"
    original.write_bytes(build_keystore(pair, "shop", password))
    copy = tmp_path / "copy.p12"  # copying an entry requires decrypting its key
    source = ["-srckeystore", str(original), "-srcstoretype", "PKCS12", "-srcstorepass", password]
    run_keytool("-importkeystore", "-noprompt", *source, "-destkeystore", copy, "-deststorepass", password)
    listed = run_keytool("-list", "-v", "-alias", "shop", "-keystore", copy, "-storepass", password)
    assert "PrivateKeyEntry" in listed
    assert "Owner: CN=shop" in listed
