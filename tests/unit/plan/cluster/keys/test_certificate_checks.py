"""Files as people have them become a chain that works, or are refused with the cause."""

import base64
import itertools
import textwrap
from collections.abc import Callable
from datetime import timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
)
from cryptography.x509.oid import ExtendedKeyUsageOID

from harness.tls.company_pki import NOW, Issued, authority, chain, leaf, read
from sluice.kube import pki, provided_pem
from sluice.plan.cluster.keys import certificate_checks as checks
from sluice.plan.cluster.keys.certificate_checks import CertificateChain

ROOT = authority("Root")
ISSUING = authority("Issuing", ROOT, days=1000)
LEAF = leaf(ISSUING)
RSA = rsa.generate_private_key(65537, 2048)
ONLY_CLIENTS = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH])
ONLY_EXAMPLE_ORG = x509.NameConstraints([x509.DNSName("example.org")], None)
ONLY_ENCIPHERS = x509.KeyUsage(*(bit == 2 for bit in range(9)))
APPLICATION_POLICIES = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.311.21.10"), b"0\x00")


def pems(issued: Issued) -> str:
    return "".join(one.pem for one in issued.chain)


@pytest.mark.parametrize("key", [RSA, ec.generate_private_key(ec.SECP384R1())], ids=["RSA", "EC"])
@pytest.mark.parametrize("form", [PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL], ids=["PKCS8", "traditional"])
def test_every_form_of_key_becomes_the_one_that_kafka_reads(key: rsa.RSAPrivateKey, form: PrivateFormat) -> None:
    found = chain(leaf(ISSUING, key=key), tls_key=key.private_bytes(Encoding.PEM, form, NoEncryption()).decode())
    assert found.key_pem == pki.key_pem_of(key)
    assert checks.server_defect(found, NOW) is None


def test_a_chain_in_any_order_and_in_either_file_is_put_in_order() -> None:
    stranger = authority("Issuing", authority("Root"))
    for order in itertools.permutations([*LEAF.chain, stranger]):
        text = "".join(one.pem for one in order)
        assert chain(LEAF, tls_crt=text, ca_crt="").pem == pems(LEAF)
    found = chain(LEAF, tls_crt=LEAF.pem * 2, ca_crt=ROOT.pem + ISSUING.pem)
    assert (found.presented_pem, found.root.pem) == (LEAF.pem + ISSUING.pem, ROOT.pem)


@pytest.mark.parametrize(
    "spoil",
    [
        lambda text: text.replace("\n", "\r\n"),
        lambda text: "\ufeff" + text.strip(),
        lambda text: textwrap.indent(text, "    "),
        lambda text: text.replace("\n", " "),
        lambda text: text.replace("-----\n-----", "----------"),
        lambda text: text.replace("-----BEGIN", "Bag Attributes\n    friendlyName: M\ufffdller\n-----BEGIN"),
        lambda text: "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n" + text,
        lambda text: "".join(LEAF.files().values()),
    ],
    ids=["CRLF", "BOM", "indented", "one line", "glued", "exported", "parameters", "all in one"],
)
def test_editors_and_exports_do_no_harm(spoil: Callable[[str], str]) -> None:
    assert read({name: spoil(text) for name, text in LEAF.files().items()}) == chain(LEAF)


def test_of_a_previous_and_a_renewed_certificate_the_renewed_one_counts() -> None:
    previous = leaf(ISSUING, key=LEAF.key, from_day=-90, days=-1)
    expired_root = authority("Old root", days=-1)
    crossed = authority("Root", expired_root, key=ROOT.key)
    found = chain(LEAF, tls_crt=previous.pem + LEAF.pem + ISSUING.pem + crossed.pem, ca_crt=expired_root.pem + ROOT.pem)
    assert found.pem == pems(LEAF)


def test_the_root_of_a_public_ca_is_added(monkeypatch: pytest.MonkeyPatch) -> None:
    bundle = "".join(one.public_bytes(Encoding.PEM).decode() for one in provided_pem.public_roots())
    assert bundle
    assert chain(LEAF, ca_crt=bundle + ROOT.pem).pem == pems(LEAF)
    public = authority("Public")
    monkeypatch.setattr(provided_pem, "public_roots", lambda: [public.certificate])
    assert chain(leaf(authority("R11", public)), ca_crt="").root.pem == public.pem


def test_a_certificate_that_has_signed_itself_is_its_own_root() -> None:
    alone = leaf(None)
    found = chain(alone, ca_crt="")
    assert (found.presented_pem, found.root.pem, checks.server_defect(found, NOW)) == (alone.pem, alone.pem, None)


def encrypted(form: PrivateFormat) -> str:
    return LEAF.key.private_bytes(Encoding.PEM, form, BestAvailableEncryption(b"secret")).decode()


KEY = LEAF.files()["tls.key"]
UNUSABLE = {
    "tls.key is encrypted": {"tls.key": encrypted(PrivateFormat.PKCS8)},
    "is encrypted": {"tls.key": encrypted(PrivateFormat.TraditionalOpenSSL)},
    "doesn't match": {"tls.key": leaf(ISSUING).files()["tls.key"]},
    "tls.key is the key of the CA CN=Root, which is above CN=kafka": {"tls.key": ROOT.files()["tls.key"]},
    "the CA CN=Issuing, which is above CN=kafka": {"tls.key": ISSUING.files()["tls.key"]},
    "Provide the key of CN=Issuing": ISSUING.files() | {"tls.key": ROOT.files()["tls.key"]},
    "doesn't contain a PEM private key": {"tls.key": base64.b64encode(KEY.encode()).decode()},
    "several private keys": {"tls.key": KEY + ROOT.files()["tls.key"]},
    "tls.key is damaged": {"tls.key": KEY[:40] + KEY[60:]},
    "tls.crt doesn't contain a PEM certificate": {"tls.crt": KEY},
    "tls.crt contains a damaged or truncated certificate": {"tls.crt": LEAF.pem + ISSUING.pem[:200]},
    "ca.crt contains a damaged": {"ca.crt": ROOT.pem[:40] + ROOT.pem[60:]},
    "the certificate of CN=Issuing is missing": {"tls.crt": LEAF.pem},
    "the certificate of CN=Root is missing": {"ca.crt": ""},
    "CN=Root is missing": {"ca.crt": authority("Root").pem},
    "CN=kafka expired at": leaf(ISSUING, from_day=-9, days=-1).files(),
    "CN=Old expired at": leaf(authority("Old", ROOT, days=-1)).files(),
    "isn't valid before": leaf(ISSUING, from_day=1).files(),
    "doesn't have the extended key usage serverAuth": leaf(ISSUING, extensions=[ONLY_CLIENTS]).files(),
    "doesn't have the key usage digitalSignature": leaf(ISSUING, extensions=[ONLY_ENCIPHERS]).files(),
    "CN=kafka has the critical extension 1.3.6.1.4.1.311": leaf(ISSUING, extensions=[APPLICATION_POLICIES]).files(),
    "CN=AD has the critical extension": leaf(authority("AD", ROOT, extensions=[APPLICATION_POLICIES])).files(),
    "was used as an issuer, but isn't a CA": leaf(leaf(ROOT, days=900)).files(),
    "path length of CN=Flat": leaf(authority("Below", authority("Flat", path_length=0))).files(),
    "don't allow kafka.example.com": leaf(authority("Org", ROOT, extensions=[ONLY_EXAMPLE_ORG])).files(),
    "an RSA key of 1024 bits": leaf(ISSUING, key=rsa.generate_private_key(65537, 1024)).files(),  # noqa: S505
    "the curve secp256k1": leaf(ISSUING, key=ec.generate_private_key(ec.SECP256K1())).files(),
    "an empty issuer name": leaf(authority("")).files(),
}


@pytest.mark.parametrize("words", UNUSABLE)
def test_what_brokers_cannot_present_is_refused_with_its_cause(words: str) -> None:
    found = read(LEAF.files() | UNUSABLE[words])
    defect = checks.server_defect(found, NOW) if isinstance(found, CertificateChain) else found
    assert defect is not None
    assert words in defect.message
    assert defect.transient == (words == "isn't valid before")
    assert KEY.splitlines()[2] not in repr(found) + defect.message


def test_a_root_may_sign_if_the_cas_below_it_are_only_in_other_files() -> None:
    assert chain(ROOT, ca_crt=pems(ISSUING)).pem == ROOT.pem
    assert provided_pem.stored_chain(ROOT.files()["tls.key"], pems(ISSUING), NOW) == chain(ROOT)


def test_a_ca_that_was_put_into_a_secret_with_the_key_of_its_root_is_refused_with_that_cause() -> None:
    with pytest.raises(
        pki.AuthorityError, match=r"key belongs to CN=Root, but it must belong to the first certificate .* CN=Issuing"
    ):
        pki.issue_certificate(pki.KeyPair(pems(ISSUING), ROOT.files()["tls.key"]), "node", (), NOW)


def test_names_match_as_clients_match_them() -> None:
    names = ["*.Kafka.example.com", "kafka.example.com", "192.0.2.1", "2001:db8::1", "*.svc", "b-*.example.org"]
    good = ["b-0.kafka.example.com", "KAFKA.example.com.", "192.0.2.1", "2001:DB8:0::1"]
    bad = ["192.0.2.2", "a.b.kafka.example.com", "a.svc", "b-0.example.org", "kafka"]
    assert checks.missing_names(chain(leaf(ISSUING, names)).first, good + bad) == bad


@pytest.mark.parametrize(
    ("issued", "words"),
    [
        (LEAF, "isn't a CA"),
        (authority("Sub", authority("Flat", path_length=0)), "path length"),
        (authority("Sub", ROOT, extensions=[ONLY_EXAMPLE_ORG]), "has name constraints"),
        (authority("Sub", ROOT, extensions=[ONLY_CLIENTS]), "serverAuth"),
        (authority("Sub", ROOT, days=-1), "expired at"),
    ],
)
def test_a_ca_whose_certificates_would_be_refused_signs_no_nodes(issued: Issued, words: str) -> None:
    defect = checks.listeners_authority_defect(chain(issued), NOW)
    assert defect is not None
    assert words in defect.message


def test_the_ca_of_clients_needs_no_chain_but_has_to_be_separate() -> None:
    clients = authority("Clients", ROOT, extensions=[ONLY_CLIENTS])
    assert checks.clients_authority_defect(chain(clients, ca_crt=""), NOW) is None
    assert checks.shared_ca_defect(chain(clients), chain(ISSUING)) is None
    assert checks.shared_ca_defect(chain(ISSUING), chain(ISSUING))
    assert checks.shared_ca_defect(chain(clients), chain(ROOT))
    assert checks.shared_ca_defect(chain(ROOT), chain(clients))


def test_a_companys_ca_signs_with_rsa_and_is_named_by_its_own_key_identifier() -> None:
    signer = authority("Issuing", ROOT, key=RSA)
    pair = pki.issue_certificate(pki.KeyPair(signer.pem, pki.key_pem_of(RSA)), "node", ["a"], NOW, timedelta(days=1))
    issued = x509.load_pem_x509_certificate(pair.cert_pem.encode())
    issued.verify_directly_issued_by(signer.certificate)
    named = issued.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier
    assert named == signer.certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value.digest
