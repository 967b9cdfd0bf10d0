#!/bin/sh
# Regenerates the certificates and stores in this folder. Requires openssl and keytool.
# The certificates are valid from 2020 to 2120, and the password is "changeit".
set -e
cd "$(dirname "$0")"
rm -f ./*.pem ./*.p12 ./*.jks
work=$(mktemp -d)
touch "$work/index"
cat > "$work/ca.cnf" <<END
[ca]
default_ca=own
[own]
database=$work/index
new_certs_dir=$work
default_md=sha256
default_startdate=20200101000000Z
default_enddate=21200101000000Z
default_crl_days=36000
policy=any
unique_subject=no
rand_serial=yes
[any]
commonName=supplied
organizationName=optional
domainComponent=optional
END
ca="openssl ca -config $work/ca.cnf -batch -notext -preserveDN"
request() { # name, subject
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/$1.key" -subj "$2" -out "$work/$1.csr"
}
self_signed() { # name, subject, optional extension
  request "$1" "$2"
  echo "${3:-basicConstraints=critical,CA:true}" > "$work/$1.ext"
  $ca -selfsign -keyfile "$work/$1.key" -in "$work/$1.csr" -extfile "$work/$1.ext" -out "$work/$1.crt"
}
signed() { # name, subject, alternative names
  request "$1" "$2"
  echo "subjectAltName=$3" > "$work/$1.ext"
  $ca -cert ca.pem -keyfile "$work/ca.key" -in "$work/$1.csr" -extfile "$work/$1.ext" -out "$work/$1.crt"
  cat "$work/$1.key" "$work/$1.crt" > "$1.pem"
}
self_signed ca "/O=Example/CN=Test CA"
cp "$work/ca.crt" ca.pem
self_signed untrusted "/CN=untrusted"
cat "$work/untrusted.key" "$work/untrusted.crt" > untrusted.pem
self_signed server-auth "/CN=server-auth" extendedKeyUsage=serverAuth
cat "$work/server-auth.key" "$work/server-auth.crt" > server-auth.pem
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:explicit -nodes -subj /CN=explicit-curve \
  -days 36500 -keyout "$work/explicit-curve.key" -out "$work/explicit-curve.crt"
cat "$work/explicit-curve.key" "$work/explicit-curve.crt" > explicit-curve.pem
signed server "/O=Example/CN=server" "DNS:localhost,IP:127.0.0.1"
signed elsewhere "/O=Example/CN=elsewhere" "DNS:elsewhere.example"
signed bob "/DC=org/O=Example/CN=bob" "URI:spiffe://example.org/bob,DNS:bob.example,email:bob@example.org,IP:10.0.0.7,IP:2001:db8::1"
signed revoked "/O=Example/CN=revoked" "DNS:revoked.example"
$ca -cert ca.pem -keyfile "$work/ca.key" -revoke "$work/revoked.crt"
$ca -cert ca.pem -keyfile "$work/ca.key" -gencrl -crl_lastupdate 20200101000000Z -out crl.pem

openssl pkcs8 -topk8 -in "$work/server.key" -passout pass:changeit -out "$work/server.hidden"
cat "$work/server.hidden" "$work/server.crt" > server-encrypted.pem
openssl pkcs12 -export -name server -inkey "$work/server.key" -in "$work/server.crt" -certfile ca.pem -passout pass:changeit -out server.p12
store="-noprompt -srckeystore server.p12 -srcstorepass changeit -deststorepass changeit -srcalias server"
keytool -importkeystore $store -destkeystore server.jks -deststoretype JKS
keytool -J-Dkeystore.pkcs12.legacy -importkeystore $store -destkeystore server-java8.p12 -deststoretype PKCS12
for kind in JKS:jks PKCS12:p12; do
  keytool -importcert -noprompt -alias ca -file ca.pem -storetype "${kind%:*}" -keystore "trust.${kind#*:}" -storepass changeit
done
chmod 644 ./*.p12
rm -r "$work"
