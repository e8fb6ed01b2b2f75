# Proposes the newest Python packages that pyproject.toml allows, as one pull request. Renovate proposes other updates.
# It needs the repository's setting "Allow GitHub Actions to create and approve pull requests".
name: lock
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  # Resolving can run the build scripts of packages, so this job has no permission to write.
  resolve:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - run: make lock
      - uses: actions/upload-artifact@v4
        with:
          name: locks
          path: |
            requirements.lock
            requirements-dev.lock
            hack/uv.lock
  propose:
    needs: resolve
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      pull-requests: write
    env:
      GH_TOKEN: ${{ github.token }}
      BRANCH: update-python-packages
      TITLE: Update the Python packages
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: locks
          path: ${{ runner.temp }}/locks
      - run: |
          for file in requirements.lock requirements-dev.lock hack/uv.lock; do cp "$RUNNER_TEMP/locks/$file" "$file"; done
          if git diff --quiet; then exit 0; fi
          git config user.name "github-actions[bot]"
          git config user.email "github-actions[bot]@users.noreply.github.com"
          git commit --all --message "$TITLE"
          git push --force origin "HEAD:refs/heads/$BRANCH"
          if [ -z "$(gh pr list --head "$BRANCH" --json number --jq '.[].number')" ]; then
            gh pr create --head "$BRANCH" --title "$TITLE" \
              --body "The result of make lock. If the tests haven't started, close and reopen this pull request."
          fi
