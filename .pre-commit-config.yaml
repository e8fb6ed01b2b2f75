# The same programs as `make lint`, from its environment: `make setup && .venv/bin/pre-commit install`.
repos:
  - repo: local
    hooks:
      - id: format
        name: ruff format
        entry: .venv/bin/ruff format
        language: system
        types_or: [python, pyi]
      - id: lint
        name: ruff check
        entry: .venv/bin/ruff check --fix
        language: system
        types_or: [python, pyi]
      - id: complexity
        name: complexipy
        entry: .venv/bin/complexipy
        language: system
        types: [python]
        pass_filenames: false
      - id: types
        name: mypy
        entry: .venv/bin/mypy
        language: system
        types: [python]
        pass_filenames: false
      - id: imports
        name: import-linter
        entry: .venv/bin/lint-imports
        language: system
        types: [python]
        pass_filenames: false
      - id: generated
        name: generated files
        entry: .venv/bin/python -m sluice.api.generate --check
        language: system
        files: ^(operator/sluice/(api|cli|observability)/|operator/sluice/versions\.py|crds/|helm/sluice/|docs/reference/)
        pass_filenames: false
