#!/bin/sh
# A replacement for Apache's zkCli.sh. Needs `vivarium` on the PATH.
exec vivarium shell "$@"
