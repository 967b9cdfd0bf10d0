name: Toolchains
description: Installs what the interop suites need in a Debian 12 container, at the versions of tests/interop/README.md.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/interop/go/go.mod
        cache: false
    - uses: dtolnay/rust-toolchain@master
      with:
        toolchain: "1.100"
    # Some suites also install Helm and SeaweedFS from conda-forge.
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - name: Install Maven, Python and GCC
      shell: bash
      run: |
        maven=3.10.3
        curl --fail --location "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$maven/apache-maven-$maven-bin.tar.gz" |
          tar --extract --gzip --directory /opt
        ln -s "/opt/apache-maven-$maven/bin/mvn" /usr/local/bin/
        micromamba create -q -y -p /opt/conda -c conda-forge "python=$(cat .python-version)" gcc=16 gxx=16
        ln -s /opt/conda/bin/python3 /usr/local/bin/
        # With this system root, the compilers find Debian's headers and libraries.
        for compiler in cc gcc g++; do
          printf '#!/bin/sh\nexec /opt/conda/bin/%s --sysroot=/ "$@"\n' "$compiler" > "/usr/local/bin/$compiler"
          chmod +x "/usr/local/bin/$compiler"
        done
