import { type PasswordHasher, Passwords } from "@/src/features/accounts/handlers/passwords.ts";
import type { SignOnProvider } from "@/src/features/accounts/handlers/sign_on_page.ts";

/** Fake password hashes, because real ones take long to compute. */
const HASHER: PasswordHasher = {
  hash: (password) => Promise.resolve(`fake:${password}`),
  matches: (password, hash) => Promise.resolve(hash === `fake:${password}`),
};

export const fakePasswords = (monotonic = () => performance.now()): Passwords =>
  new Passwords(HASHER, { monotonic });

const REFUSED = () => Promise.reject(new Error("this test has no provider"));
export const noSignOn: SignOnProvider = { begin: REFUSED, finish: REFUSED };
