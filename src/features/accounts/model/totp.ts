/** The digits of a secret, as authenticator apps read it (RFC 4648). */
export const BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/** 160 bits, as RFC 4226 recommends. */
export const SECRET_DIGITS = 32;

/** The answer to a right password without a code. The login page then asks for the code. */
export const CODE_NEEDED = "this account has a second factor: send its code, too";

/** One digit for each random byte. */
export const randomDigits = (random: Uint8Array): string =>
  Array.from(random, (byte) => BASE32[byte % BASE32.length]).join("");
