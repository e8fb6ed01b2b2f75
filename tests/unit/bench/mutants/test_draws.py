"""How mutations are drawn and counted."""

from bench.mutants.draws import choose
from bench.mutants.functions import list_functions
from bench.mutants.mutations import mutate_function
from bench.mutants.results import list_figures, summarize

EQUIVALENTS = {("check", "0"): "no difference", ("check", "1"): "a wrong claim"}


def make_draw(*outcomes: str | None) -> dict:
    mutant = {"function": "guards:check", "kind": "number", "change": ""}
    return {
        "mutants": [
            {**mutant, "id": str(number), **({"outcome": outcome} if outcome else {})}
            for number, outcome in enumerate(outcomes)
        ]
    }


def test_a_draw_is_repeatable_and_contains_no_earlier_or_rejected_mutation() -> None:
    [function] = list_functions("guards", f"def check():\n    return {list(range(30))}\n")
    mutations = list(mutate_function(function))
    rejected = set(mutations[:10])

    first, _ = choose(mutations, 1, (), lambda _: rejected, size=10)
    second, _ = choose(mutations, 2, {mutation.id for mutation in first}, lambda _: rejected, size=10)

    assert choose(mutations, 1, (), lambda _: rejected, size=10)[0] == first
    assert len(first) == len(second) == 10
    assert {*first, *second} == set(mutations[10:])


def test_a_timeout_is_no_catch_and_only_survivors_are_left_out_as_equivalent() -> None:
    summary = summarize(make_draw("survived", "caught", "out of time", "hung", "uncovered"), EQUIVALENTS)

    assert summary["by_kind"] == {"number": {"caught": 1, "of": 4}}
    assert [mutant["reason"] for mutant in summary["no_change_of_behaviour"]] == ["no difference"]


def test_the_fresh_draw_is_the_latest_complete_one_after_the_first() -> None:
    first, second = make_draw("caught", "survived"), make_draw("caught", "caught")

    assert list_figures([first, make_draw("caught", None)], {}) == {"caught_in_draw_1": 0.5}
    assert list_figures([first, second], {}) == {
        "caught_in_draw_1": 0.5,
        "caught_in_draw_2": 1,
        "caught_in_fresh_draw": 1,
    }
