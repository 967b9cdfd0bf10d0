#!/bin/sh
# For scripts and health checks that call Apache's script of this name. Needs `vivarium` on the PATH.
set -euf

folder=${ZOOCFGDIR:-${ZOO_CONF_DIR:-/etc/zookeeper}}
if [ "${1:-}" = --config ]; then
  folder=${2:?--config needs a directory}
  shift 2
fi
file=${2:-${ZOOCFG:-zoo.cfg}}
case $file in */*) ;; *) file=$folder/$file ;; esac

case ${1:-} in
  start-foreground) set -- server "$file" ;;
  start | stop | restart | status) set -- "$1" "$file" ;;
  version) exec vivarium --version ;;
  *)
    echo "usage: zkServer.sh [--config DIR] start|start-foreground|stop|restart|status|version [zoo.cfg]" >&2
    exit 2
    ;;
esac

# Properties of ZooKeeper are settings here; what is meant for Java itself has no meaning.
for flag in ${SERVER_JVMFLAGS:-} ${JVMFLAGS:-}; do
  case $flag in
    -Djava.security.krb5.conf=*) export KRB5_CONFIG="${flag#*=}" ;;
    -Dzookeeper.*=* | -Djute.*=* | -Dznode.*=* | -Dreadonlymode.*=* | -Dfsync.*=* | -Djava.security.auth.*=*)
      set -- "$@" --set "${flag#-D}"
      ;;
  esac
done
exec vivarium "$@"
