"""The sentences of warnings about the credentials and quotas of workers. ``noun`` is the word for their owner."""

from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence


@warning_sentence(WarningCode.SHARED_CREDENTIALS)
def warn_of_no_login() -> str:
    """The cluster has no authentication."""
    return "the external cluster requires no credentials: anybody may read and write"


@warning_sentence(WarningCode.SHARED_CREDENTIALS)
def warn_of_shared_login(noun: str, *, has_short_tokens: bool = False) -> str:
    """Workers log in as Sluice does."""
    text = f"the {noun}'s workers use the credentials of the external cluster itself, which Sluice can't narrow down"
    if has_short_tokens:
        text += (
            ". The cluster's token is valid for less than 3 minutes, and Kubernetes takes up to 90 s to deliver a new "
            "token to a worker, so workers may stall. Configure tokens to be valid for at least 5 minutes"
        )
    return text


@warning_sentence(WarningCode.SHARED_CREDENTIALS)
def warn_of_refused_login(noun: str, error: str) -> str:
    """Workers log in as Sluice does, because Kafka refused to create a password for them."""
    return f"{warn_of_shared_login(noun).text} ({error})"


@warning_sentence(WarningCode.CREDENTIALS_WITHHELD)
def warn_of_withheld_credentials(error: str) -> str:
    """The replay that a dry run stands for would wait with this error."""
    return error


@warning_sentence(WarningCode.QUOTA_NOT_SET)
def warn_of_missing_quota(error: str) -> str:
    """Kafka refused to set the workers' quota."""
    return (
        "spec.pace.bytesPerSecond is enforced by the workers but not by the brokers, because Sluice isn't "
        f"allowed to set a quota in this cluster ({error})"
    )
