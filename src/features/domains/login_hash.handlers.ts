/**
 * Hashes the password of a domain's login with SHA-512 crypt, as `openssl passwd -6` does. The proxy
 * checks only hashes of crypt(3). The steps are those of "Unix crypt using SHA-256 and SHA-512" by
 * Ulrich Drepper.
 */
const ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/** The format's default, which a hash need not name. */
const ROUNDS = 5_000;
const SALT_CHARS = 16;
const NOTHING = new Uint8Array();

const newSalt = (): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(SALT_CHARS)), (byte) => ALPHABET[byte % 64])
    .join("");

export async function loginHash(password: string, saltText: string = newSalt()): Promise<string> {
  const key = new TextEncoder().encode(password);
  const salt = new TextEncoder().encode(saltText);
  let digest = await firstDigest(key, salt);
  const keyBytes = stretched(await sha512(Array(key.length).fill(key)), key.length);
  const saltBytes = stretched(await sha512(Array(16 + digest[0]!).fill(salt)), salt.length);
  for (let round = 0; round < ROUNDS; round++) {
    const [first, last] = round % 2 === 1 ? [keyBytes, digest] : [digest, keyBytes];
    const middle = [round % 3 === 0 ? NOTHING : saltBytes, round % 7 === 0 ? NOTHING : keyBytes];
    digest = await sha512([first, ...middle, last]);
  }
  return `$6$${saltText}$${encoded(digest)}`;
}

async function firstDigest(key: Uint8Array, salt: Uint8Array): Promise<Uint8Array> {
  const alternate = await sha512([key, salt, key]);
  const parts = [key, salt, stretched(alternate, key.length)];
  for (let bits = key.length; bits > 0; bits >>= 1) parts.push(bits % 2 === 1 ? alternate : key);
  return await sha512(parts);
}

async function sha512(parts: readonly Uint8Array[]): Promise<Uint8Array> {
  const joined = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return new Uint8Array(await crypto.subtle.digest("SHA-512", joined));
}

const stretched = (bytes: Uint8Array, length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => bytes[index % bytes.length]!);

/** The format takes the bytes in groups of three that lie 21 apart, and rotates each group. */
function encoded(digest: Uint8Array): string {
  let text = "";
  for (let group = 0; group < 21; group++) {
    const byteAt = (place: number) => digest[group + 21 * ((group + place) % 3)]!;
    text += digits(byteAt(0) << 16 | byteAt(1) << 8 | byteAt(2), 4);
  }
  return text + digits(digest[63]!, 2);
}

/** The lowest six bits come first. */
const digits = (value: number, count: number): string =>
  Array.from({ length: count }, (_, index) => ALPHABET[(value >> 6 * index) % 64]).join("");
