#!/bin/sh
# Regenerates stores that mix a key entry with trusted entries, from the files in the parent directory. The password is "changeit".
set -e
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.jks
work=$(mktemp -d)
openssl req -x509 -key ../server.pem -subj /CN=last-year -days 1 -out "$work/old.crt"
openssl x509 -in ../untrusted.pem -out "$work/untrusted.crt"
store() { # file, type, trusted certificate
  keytool -importcert -noprompt -alias trusted -file "$3" -storetype "$2" -keystore "$1" -storepass changeit
  keytool -importkeystore -noprompt -srckeystore ../server.p12 -srcstorepass changeit \
    -destkeystore "$1" -deststoretype "$2" -deststorepass changeit
}
for kind in JKS:jks PKCS12:p12; do
  store "combined.${kind#*:}" "${kind%:*}" "$work/untrusted.crt"
  store "renewed.${kind#*:}" "${kind%:*}" "$work/old.crt"
done
store with-ca.p12 PKCS12 ../ca.pem
openssl pkcs12 -export -nokeys -in ../ca.pem -passout pass:changeit -out unmarked.p12
chmod 644 ./*.p12
rm -r "$work"
