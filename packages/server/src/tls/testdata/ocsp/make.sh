#!/bin/sh
# Regenerates a CA, certificates and OCSP responses. Requires openssl. The certificates are valid from 2020 to 2120, and the
# responses from the day on which this script runs.
set -e
cd "$(dirname "$0")"
rm -f ./*.pem ./*.der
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
policy=any
rand_serial=yes
[any]
commonName=supplied
organizationName=optional
END
certificate() { # name, extension, how it is signed
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/$1.key" -subj "/O=Example/CN=$1" -out "$work/$1.csr"
  echo "$2" > "$work/$1.ext"
  # shellcheck disable=SC2086
  openssl ca -config "$work/ca.cnf" -batch -notext -preserveDN $3 -keyfile "$work/ca.key" -in "$work/$1.csr" -extfile "$work/$1.ext" -out "$work/$1.crt"
}
by_ca="-cert $work/ca.crt"
certificate ca "basicConstraints=critical,CA:true" -selfsign
certificate helper "extendedKeyUsage=OCSPSigning" "$by_ca"
certificate good "authorityInfoAccess=OCSP;URI:http://127.0.0.1:1/" "$by_ca"
certificate bad "keyUsage=digitalSignature" "$by_ca"
# An intermediate CA. It shares the root CA's key, so that one responder can sign for both.
openssl req -new -key "$work/ca.key" -subj "/O=Example/CN=between" -out "$work/between.csr"
openssl ca -config "$work/ca.cnf" -batch -notext -preserveDN -cert "$work/ca.crt" -keyfile "$work/ca.key" \
  -in "$work/between.csr" -extfile "$work/ca.ext" -out "$work/between.crt"
certificate far "keyUsage=digitalSignature" "-cert $work/between.crt"
cat "$work/far.key" "$work/far.crt" "$work/between.crt" > far.pem
openssl ca -config "$work/ca.cnf" -cert "$work/ca.crt" -keyfile "$work/ca.key" -revoke "$work/bad.crt"
answer() { # file, certificate, signer
  openssl ocsp -issuer "$work/ca.crt" -cert "$work/$2.crt" -no_nonce -reqout "$work/question"
  openssl ocsp -index "$work/index" -CA "$work/ca.crt" -rsigner "$work/$3.crt" -rkey "$work/$3.key" -ndays 36500 \
    -reqin "$work/question" -respout "$1.der"
}
answer good good ca
answer good-by-helper good helper
answer good-by-unrelated-key good good
answer bad bad ca
openssl ocsp -issuer "$work/ca.crt" -cert "$work/good.crt" -no_nonce -reqout request.der
for name in ca helper good bad; do cat "$work/$name.key" "$work/$name.crt" > "$name.pem"; done
rm -r "$work"
