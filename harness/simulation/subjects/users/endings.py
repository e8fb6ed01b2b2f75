"""The warnings that the manual promises before a login that is in use ends."""

ALERTED = "an alert and a Warning come in good time before a login in use ends"
_WEEK = 7 * 86_400


def find_warning_time(replaced, end):
    """After half of the overlap, and at most seven days before its end."""
    return max((replaced + end) / 2, end - _WEEK)


def is_alert_firing(simulation, user, login):
    """Evaluate the rule of SluiceLoginEnding."""
    labels, registry = (
        {"namespace": user.namespace, "name": user.name, "login": login},
        simulation.operator.parts.metrics.registry,
    )
    end, warning = (
        registry.get_sample_value(f"sluice_user_former_login_{name}_timestamp_seconds", labels)
        for name in ("end", "warning")
    )
    return end is not None and warning is not None and warning <= simulation.now


def has_warning(simulation, user, login):
    """Whether a Warning Event has named the login, other than the one that reports its end."""
    return any(
        one.type == "Warning" and one.reason != "LoginEnded" and f" {login} " in one.text
        for one in simulation.find_notices(user)
    )
