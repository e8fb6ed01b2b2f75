"""Nobody waits for an inventory that the operator won't take."""

from unittest.mock import Mock

import pytest
import typer

from sluice.cli.inventory import request_inventory


async def test_a_paused_cluster_isnt_asked(capsys: pytest.CaptureFixture[str]) -> None:
    kube = Mock()
    with pytest.raises(typer.Exit):
        await request_inventory(kube, Mock(paused=True))
    assert "paused: remove its annotation sluice.dev/paused" in capsys.readouterr().err
    assert kube.mock_calls == []
