#!/bin/sh
# Generates zoo.cfg and myid from the official image's environment variables, unless they exist, and then runs the
# container's command. Globbing is off (-f), because a whitelist may be *.
set -euf

# Prints zoo.cfg. The argument, if not empty, replaces the server lines.
settings() {
  cat <<END
dataDir=$ZOO_DATA_DIR
dataLogDir=$ZOO_DATA_LOG_DIR
admin.enableServer=${ZOO_ADMINSERVER_ENABLED:-true}
autopurge.purgeInterval=${ZOO_AUTOPURGE_PURGEINTERVAL:-0}
autopurge.snapRetainCount=${ZOO_AUTOPURGE_SNAPRETAINCOUNT:-3}
initLimit=${ZOO_INIT_LIMIT:-5}
maxClientCnxns=${ZOO_MAX_CLIENT_CNXNS:-60}
standaloneEnabled=${ZOO_STANDALONE_ENABLED:-true}
syncLimit=${ZOO_SYNC_LIMIT:-2}
tickTime=${ZOO_TICK_TIME:-2000}
${ZOO_4LW_COMMANDS_WHITELIST:+4lw.commands.whitelist=$ZOO_4LW_COMMANDS_WHITELIST}
${ZOO_IO_THREADS:+ioThreads=$ZOO_IO_THREADS}
END
  # shellcheck disable=SC2086 # Word splitting puts each entry on a separate line.
  printf '%s\n' ${1:-${ZOO_SERVERS:-'server.1=localhost:2888:3888;2181'}} ${ZOO_CFG_EXTRA:-}
}

# Writes standard input to a file that other users cannot read: ZOO_CFG_EXTRA may hold passwords.
create() {
  (umask 027 && cat >"$1")
  # The server runs as user 1000. Ignore a failed chown: such a container cannot switch to that user either.
  [ "$(id -u)" != 0 ] || chown 1000 "$1" 2>/dev/null || true
}

# With a read-only root file system, zoo.cfg goes to the data volume, where the scripts in bin/ also look for it. That
# file outlives the container, so it is generated at every start. A membership that was changed by reconfig is kept.
generate_on_data_volume() {
  file=$ZOO_DATA_DIR/conf/zoo.cfg
  mkdir -p "$ZOO_DATA_DIR/conf"
  settings "$(grep -s '^dynamicConfigFile=' "$file" || true)" | create "$file.new"
  sync "$file.new"
  mv "$file.new" "$file"
}

if [ ! -e "$ZOO_CONF_DIR/zoo.cfg" ]; then
  if [ -w "$ZOO_CONF_DIR" ]; then settings "" | create "$ZOO_CONF_DIR/zoo.cfg"; else generate_on_data_volume; fi
fi
[ -e "$ZOO_DATA_DIR/myid" ] || echo "${ZOO_MY_ID:-1}" | create "$ZOO_DATA_DIR/myid"

# New volumes belong to root, and the server does not run as root.
case "$(id -u) ${1:-}" in
  "0 zkServer.sh")
    chown -R 1000 "$ZOO_DATA_DIR" "$ZOO_DATA_LOG_DIR"
    [ ! -w "$ZOO_LOG_DIR" ] || chown -R 1000 "$ZOO_LOG_DIR"
    set -- setpriv --reuid 1000 --regid 1000 --clear-groups "$@"
    ;;
esac
exec "$@"
