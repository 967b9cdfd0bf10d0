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
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - name: Install Maven, Python and GCC
      shell: bash
      run: |
        maven=3.10.3
        curl --fail --location "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$maven/apache-maven-$maven-bin.tar.gz" |
          tar --extract --gzip --directory /opt
        ln -s "/opt/apache-maven-$maven/bin/mvn" /usr/local/bin/
        micromamba create -q -y -p /opt/python -c conda-forge "python=$(cat .python-version)"
        ln -s /opt/python/bin/python3 /usr/local/bin/
        # GCC prefers the libraries in its own prefix, so it must not share one with Python's OpenSSL.
        micromamba create -q -y -p /opt/gcc -c conda-forge gcc=16 gxx=16
        # With this system root, the compilers find Debian's headers and libraries.
        for compiler in cc gcc c++ g++; do
          printf '#!/bin/sh\nexec /opt/gcc/bin/%s --sysroot=/ "$@"\n' "$compiler" > "/usr/local/bin/$compiler"
          chmod +x "/usr/local/bin/$compiler"
        done
