"""The warnings in the status of a ReplayJob, by their codes, as a script would read them."""


def list_warned(status, *codes):
    """The sentences of those warnings of a ReplayJob's plan that have one of the codes."""
    plan = status.get("plan") or status.get("rewind") or {}
    warnings = zip(plan.get("warnings", ()), plan.get("warningCodes", ()), strict=True)
    return [text for text, code in warnings if code in codes]
