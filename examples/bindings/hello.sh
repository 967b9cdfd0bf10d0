set -eu
v1="$1/v1"
request() { curl --silent --show-error --fail "$@"; }

session=$(request -d '{"timeoutMs":30000}' "$v1/sessions" | jq -r .id)
request -X PUT -d hello -H "Zookeeper-Session: $session" "$v1/nodes/greeting?kind=ephemeral" >/dev/null

since=$(request "$v1/events/greeting?wait=0" | jq -r .next)
node=$(request -H 'Accept: application/json' "$v1/nodes/greeting")
echo "$node" | jq -r '"read \(.text), version \(.stat.version)"'
seen=$(echo "$node" | jq -r '"If-Match: \"\(.stat.czxid).\(.stat.version)\""')

request -X PUT -d 'good evening' -H "$seen" "$v1/nodes/greeting" >/dev/null
request "$v1/events/greeting?wait=30&since=$since" | jq -r '"\(.events[0].path) has changed"'
status=$(curl --silent -X PUT -d 'too late' -H "$seen" "$v1/nodes/greeting" | jq .status)
if [ "$status" = 412 ]; then echo 'the old version is refused'; fi
request -X DELETE "$v1/sessions/$session"
