/**
 * RC2-CBC decryption (RFC 2268). Java encrypted the certificates in PKCS#12 files with RC2 for twenty years, but the
 * OpenSSL in Node.js no longer provides it. Its weakness does not matter here, because certificates are public.
 */

/** PITABLE in RFC 2268. */
const PERMUTATION = Buffer.from(
  [
    "d978f9c419ddb5ed28e9fd794aa0d89dc67e37832b76538e624c6488448bfba2",
    "179a59f587b34f1361456d8d09817d32bd8f40eb86b77b0bf09521225c6b4e82",
    "54d66593ce60b21c7356c014a78cf1dc1275ca1f3bbee4d1423dd430a33cb626",
    "6fbf0eda4669075727f21d9bbc944303f811c7f690ef3ee706c3d52fc8661ed7",
    "08e8eade8052eef784aa72ac354d6a2a961ad2715a1549744b9fd05e0418a4ec",
    "c2e0416e0f51cbcc2491af50a1f47039997c3a8523b8b47afc02365b25559731",
    "2d5dfa98e38a92ae05df2910676cbac9d300e6cfe19ea82c6316013f58e289a9",
    "0d38341bab33ffb0bb480c5fb9b1cd2ec5f3db47e5a59c770aa62068fe7fc1ad",
  ].join(""),
  "hex",
);
const BLOCK_BYTES = 8;
const ROTATIONS = [1, 2, 3, 5];

/**
 * Returns the plaintext, including its padding. `bytes` must consist of complete blocks. The effective key length is
 * the full length of `key`.
 */
export function rc2Decrypt(bytes: Uint8Array, key: Uint8Array, iv: Uint8Array): Buffer {
  const keys = expand(key);
  const plain = Buffer.alloc(bytes.length);
  let before = iv;
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const block = bytes.subarray(at, at + BLOCK_BYTES);
    const words = decryptBlock(block, keys);
    for (let i = 0; i < BLOCK_BYTES; i++) {
      plain[at + i] = (((words[i >> 1] as number) >> (8 * (i & 1))) & 0xff) ^ (before[i] as number);
    }
    before = block;
  }
  return plain;
}

function expand(key: Uint8Array): Uint16Array {
  const bytes = new Uint8Array(128);
  const size = key.length;
  const permuted = (value: number) => PERMUTATION[value & 0xff] as number;
  const at = (index: number) => bytes[index] as number;
  bytes.set(key);
  for (let i = size; i < 128; i++) bytes[i] = permuted(at(i - 1) + at(i - size));
  bytes[128 - size] = permuted(at(128 - size));
  for (let i = 127 - size; i >= 0; i--) bytes[i] = permuted(at(i + 1) ^ at(i + size));
  return Uint16Array.from({ length: 64 }, (_, i) => at(2 * i) | (at(2 * i + 1) << 8));
}

/** Reverses the sixteen mixing rounds, and the mashing rounds that follow the fifth and the eleventh. */
function decryptBlock(block: Uint8Array, keys: Uint16Array): Uint16Array {
  const words = Uint16Array.from(
    { length: 4 },
    (_, i) => (block[2 * i] as number) | ((block[2 * i + 1] as number) << 8),
  );
  const word = (i: number) => words[i & 3] as number;
  for (let round = 15; round >= 0; round--) {
    for (let i = 3; i >= 0; i--) {
      const rotation = ROTATIONS[i] as number;
      const rotated = (word(i) >> rotation) | (word(i) << (16 - rotation));
      words[i] = rotated - (keys[4 * round + i] as number) - (word(i - 1) & word(i - 2)) - (~word(i - 1) & word(i - 3));
    }
    if (round !== 11 && round !== 5) continue;
    for (let i = 3; i >= 0; i--) words[i] = word(i) - (keys[word(i - 1) & 63] as number);
  }
  return words;
}
