"""Reads the company's CAs and listeners' certificates from users' Secrets, or requests them from cert-manager."""

import base64
from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime

from sluice.api.body import MutableBody
from sluice.api.company_pki import CertificateSource, IssuerReference
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.kube.provided_pem import read_chain
from sluice.manifests import cert_manager, labels, names
from sluice.plan.cluster.keys.certificate_checks import CertificateChain, CertificateDefect
from sluice.plan.cluster.keys.company_pki import NOT_INSTALLED, explain_pending, is_renewal_overdue, sources_of


@dataclass(frozen=True)
class SourceContents:
    """The certificate read from a user's Secret or from cert-manager, or the reason that there is none.

    Attributes:
        secret_name: the Secret that was read.
        chain: its certificate, or why there is none.
        pending: why cert-manager hasn't issued what is asked for. It explains any defect of the chain.
        overdue: ``pending`` has to be reported even if the chain is good.
    """

    secret_name: str
    chain: CertificateChain | CertificateDefect
    pending: CertificateDefect | None = None
    overdue: bool = False

    def to_report(self, defect: CertificateDefect | None) -> CertificateDefect | None:
        """The defect to show in the status: cert-manager's delay if that explains it, else the chain's ``defect``."""
        if self.pending is not None and (defect is not None or self.overdue):
            return self.pending
        return defect and CertificateDefect(f"in Secret {self.secret_name}, {defect.message}", defect.transient)


class CertificateSources:
    """Reads a cluster's company certificates from Secrets and from cert-manager, during one reconciliation."""

    def __init__(self, objects: ClusterObjects, now: datetime) -> None:
        self._objects = objects
        self._kube = objects.kube
        self._cluster = objects.cluster
        self._now = now

    async def read(self, source: CertificateSource, name: str, fields: MutableBody) -> SourceContents:
        """Read a source. For an issuer, first ensure the Certificate of this ``name`` with these ``fields``."""
        if source.issuer_ref is not None:
            return await self._read_issued(source, source.issuer_ref, name, fields)
        name = source.secret_name or ""
        secret = await self._secret(name)
        if secret is None:
            absent = CertificateDefect(f"Secret {name} doesn't exist. Create it in namespace {self._cluster.namespace}")
            return SourceContents(name, absent, absent)
        return SourceContents(name, await self._chain(source, secret))

    async def delete_unused(self, removed: Collection[str] = ()) -> None:
        """Delete the cert-manager Certificates that are no longer used, and their Secrets.

        The Certificates of the ``removed`` listeners still count as used. A Secret is kept if the spec refers to it by
        name.
        """
        sources = sources_of(self._cluster.spec)
        in_use = {
            names.issued_certificate(self._cluster.name, purpose)
            for purpose, source in sources.items()
            if source.issuer_ref
        }
        in_use |= {names.issued_certificate(self._cluster.name, listener) for listener in removed}
        named_in_spec = {source.secret_name for source in sources.values()}
        for secret in self._objects.all("Secret"):
            meta = secret["metadata"]
            is_issued = (meta.get("labels") or {}).get(labels.PART) == cert_manager.ISSUED_PART
            if is_issued and meta["name"] not in in_use:
                # Delete the Certificate first: it is found only through its Secret.
                certificate = await self._certificate(meta["name"]) if await self._has_cert_manager() else None
                if certificate is not None and self._objects.is_ours(certificate):
                    await self._objects.delete(certificate)
                if meta["name"] not in named_in_spec:
                    await self._objects.delete(secret)

    async def _read_issued(
        self, source: CertificateSource, issuer: IssuerReference, name: str, fields: MutableBody
    ) -> SourceContents:
        """Request a certificate from cert-manager, and return what it has issued so far.

        A failed request is returned as a defect in the result, and isn't raised.
        """
        try:
            if not await self._has_cert_manager():
                return SourceContents(name, NOT_INSTALLED, NOT_INSTALLED)
            secret = await self._ensure_target_secret(name)
            certificate = await self._objects.ensure(cert_manager.certificate(self._cluster, name, issuer, fields))
            pending = explain_pending(certificate, ())
            if pending:  # only then are the CertificateRequests read, for a more precise explanation
                pending = explain_pending(certificate, await self._requests())
        except (UserError, WaitingError) as error:
            refused = CertificateDefect(error.message, transient=isinstance(error, WaitingError))
            return SourceContents(name, refused, refused)
        except KubeError as error:
            # Such as cert-manager's webhook that is down. Kafka runs without it, so everything else goes on.
            remedy = (
                "Upgrade Sluice's chart" if isinstance(error, ForbiddenError) else "Check that cert-manager is running"
            )
            failed = CertificateDefect(f"Sluice can't read or write Certificate {name} ({error}). {remedy}")
            return SourceContents(name, failed, failed)
        return SourceContents(
            name, await self._chain(source, secret), pending, is_renewal_overdue(certificate, secret, self._now)
        )

    async def _ensure_target_secret(self, name: str) -> MutableBody:
        """The Secret that cert-manager is to fill, which goes with the cluster.

        Raises:
            UserError, WaitingError: it is somebody else's, or an earlier cluster's.
        """
        empty = cert_manager.empty_secret(self._cluster, name)
        secret = self._objects.get("Secret", name)
        if secret is None:
            return await self._objects.create(empty)
        self._objects.refuse_foreign(secret)
        if secret["metadata"].get("ownerReferences"):
            return secret
        # It was deleted, and cert-manager has created it again.
        return await self._objects.patch(secret, {"metadata": {"ownerReferences": [self._cluster.owner_reference()]}})

    async def _chain(self, source: CertificateSource, secret: MutableBody) -> CertificateChain | CertificateDefect:
        """Read the private key and the certificate chain from a source's Secrets.

        The files are ``tls.key`` and ``tls.crt``, or ``ca.key`` and ``ca.crt``. The source's ``caSecretRef`` can add
        certificates from another Secret.
        """
        files = _texts(secret)
        has_ca_names = "ca.key" in files and "tls.key" not in files
        key_file = "ca.key" if has_ca_names else "tls.key"
        certificate_file = "ca.crt" if has_ca_names else "tls.crt"
        reference = source.ca_secret_ref
        # Strimzi keeps a CA's key and its certificate in two Secrets.
        is_certificate_elsewhere = has_ca_names and certificate_file not in files and reference is not None
        required = (key_file,) if is_certificate_elsewhere else (certificate_file, key_file)
        missing = [name for name in required if not files.get(name, "").strip()]
        if missing == ["ca.crt"]:
            return CertificateDefect("there is no ca.crt. Add it or, if it is in another Secret, set caSecretRef")
        if missing:
            return CertificateDefect(
                f"there is no {' and no '.join(missing)}. Create the Secret with kubectl create secret tls"
            )

        certificates = {name: files[name] for name in (certificate_file, "ca.crt") if name in files}
        if reference is not None:
            referenced_pem = _texts(await self._secret(reference.name)).get(reference.key)
            if referenced_pem is None:
                return CertificateDefect(
                    f"the chain needs key {reference.key} of Secret {reference.name}, which doesn't exist. Create it, "
                    "or correct caSecretRef"
                )
            certificates[f"{reference.key} of Secret {reference.name}"] = referenced_pem
        return read_chain((key_file, files[key_file]), certificates, self._now)

    async def _has_cert_manager(self) -> bool:
        return cert_manager.KIND in await self._kube.served_kinds(cert_manager.API_VERSION)

    async def _secret(self, name: str) -> MutableBody | None:
        return await self._kube.get("v1", "Secret", self._cluster.namespace, name)

    async def _certificate(self, name: str) -> MutableBody | None:
        return await self._kube.get(cert_manager.API_VERSION, cert_manager.KIND, self._cluster.namespace, name)

    async def _requests(self) -> list[MutableBody]:
        marks = cert_manager.certificate_labels(self._cluster)
        return await self._kube.list(cert_manager.API_VERSION, "CertificateRequest", self._cluster.namespace, marks)


def _texts(secret: MutableBody | None) -> dict[str, str]:
    """Values of a Secret, also those that aren't UTF-8: exports have comments in other encodings around the PEM."""
    data = (secret or {}).get("data") or {}
    return {key: base64.b64decode(value or "").decode(errors="replace") for key, value in data.items()}
