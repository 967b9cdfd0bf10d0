export { DigestMd5Client, DigestMd5Server, FIPS_MODE_ADVICE, type PasswordClientOptions } from "./digest-md5.ts";
export { MAX_TOKEN_BYTES, type SaslClient, SaslError, type SaslServer } from "./exchange.ts";
export { Kerberos, type KerberosLogin, type ServiceTicket } from "./gssapi/kerberos.ts";
export { KerberosMissingError } from "./gssapi/library.ts";
export { SaslAccounts } from "./sasl-accounts.ts";
export { isScram, ScramClient, ScramServer } from "./scram.ts";
export { createVerifier, isVerifier, writeVerifier } from "./scram-verifier.ts";
export { SaslServerFactory, type SaslServerFactoryOptions } from "./server-factory.ts";
