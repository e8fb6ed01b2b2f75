name: prepare
description: Install Python, Java, Maven, Node.js and Go, and restore the programs that an earlier run has built or downloaded.
inputs:
  cache:
    description: Whether to restore programs and Go modules from earlier runs. A release builds everything itself.
    default: "true"
outputs:
  cache-hit:
    description: Whether the cache is the one for exactly these dependencies
    value: ${{ steps.cache.outputs.cache-hit }}
  cache-key:
    description: The key under which to save the cache
    value: ${{ steps.cache.outputs.cache-primary-key }}
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v5
      with:
        python-version-file: .python-version
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: "25"
    - name: Replace the runner's older Maven
      shell: bash
      working-directory: ${{ runner.temp }}
      run: |
        mvn -q -B dependency:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
        tar -xzf apache-maven-3.10.3-bin.tar.gz
        echo "$PWD/apache-maven-3.10.3/bin" >> "$GITHUB_PATH"
    - uses: actions/setup-node@v4
      with:
        node-version: "26"
    - uses: actions/setup-go@v5
      with:
        go-version-file: harness/local_kubernetes/embedded/pause/go.mod # the newest that one of them asks for
        cache: ${{ inputs.cache }}
        cache-dependency-path: harness/local_kubernetes/embedded/*/go.sum
    - uses: actions/cache/restore@v4
      id: cache
      if: inputs.cache == 'true'
      with:
        path: ~/.cache/sluice
        key: sluice-${{ runner.os }}-${{ hashFiles('harness/local_kubernetes/**/go.sum', 'broker_image/pom.xml', 'requirements.lock') }}
        restore-keys: sluice-${{ runner.os }}-
