// A test issuer of JWT bearer tokens.

import { generateKeyPairSync, sign } from "node:crypto";
import { writeFileSync } from "node:fs";

const base64 = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
const newKeys = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
const claims = (expiresInS) => ({
  iss: "https://id.example.com",
  aud: "zookeeper",
  sub: "bob",
  exp: Math.floor(Date.now() / 1000) + expiresInS,
});

function signToken(privateKey, body) {
  const text = `${base64({ alg: "ES256", kid: "interop" })}.${base64(body)}`;
  const signature = sign("sha256", Buffer.from(text), { key: privateKey, dsaEncoding: "ieee-p1363" });
  return `${text}.${signature.toString("base64url")}`;
}

/**
 * Writes the issuer's JWKS to `file`. Returns server settings that trust it, and a valid, an expired and a forged
 * token.
 */
export function makeTokens(file) {
  const { publicKey, privateKey } = newKeys();
  const key = { ...publicKey.export({ format: "jwk" }), kid: "interop", alg: "ES256", use: "sig" };
  writeFileSync(file, JSON.stringify({ keys: [key] }));
  return {
    settings: { "token.jwks": file, "token.issuer": "https://id.example.com", "token.audience": "zookeeper" },
    good: signToken(privateKey, claims(3600)),
    expired: signToken(privateKey, claims(-3600)),
    forged: signToken(newKeys().privateKey, claims(3600)),
  };
}
