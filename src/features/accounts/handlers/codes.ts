/** One-time codes: those of RFC 6238 with the defaults that all apps know, and recovery codes. */
import type { Backend } from "@/src/api/backend.ts";
import { digestOf } from "@/src/base/digest.ts";
import { FleetError } from "@/src/base/errors.ts";
import { BASE32, CODE_NEEDED, randomDigits } from "../model/totp.ts";
import type { User } from "../model/user.ts";

const STEP_MS = 30_000;
const RECOVERY_CODES = 10;
/** 80 bits, so a fast hash protects a stored code. */
const RECOVERY_DIGITS = 16;

const plain = (typed: string): string => typed.replace(/[\s-]/g, "").toUpperCase();

export async function codeAt(secret: string, timeMs: number): Promise<string> {
  const bits = [...secret].map((digit) => BASE32.indexOf(digit).toString(2).padStart(5, "0"));
  const bytes = Uint8Array.from(bits.join("").match(/.{8}/g)!, (byte) => parseInt(byte, 2));
  const key = await crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-1" }, false, [
    "sign",
  ]);
  const counter = new DataView(new ArrayBuffer(8));
  counter.setBigUint64(0, BigInt(Math.floor(timeMs / STEP_MS)));
  const mac = new DataView(await crypto.subtle.sign("HMAC", key, counter));
  return String((mac.getUint32(mac.getUint8(19) & 0xf) & 0x7fffffff) % 1e6).padStart(6, "0");
}

/** The time step of a right code. The app's clock may be one step ahead or behind. */
export async function stepOf(
  secret: string,
  typed: string,
  nowMs: number,
): Promise<number | undefined> {
  let found: number | undefined;
  for (const timeMs of [nowMs - STEP_MS, nowMs, nowMs + STEP_MS]) {
    if (await codeAt(secret, timeMs) === plain(typed)) found = Math.floor(timeMs / STEP_MS);
  }
  return found;
}

export const recoveryHash = (code: string): Promise<string> => digestOf(plain(code));

export const newRecoveryCodes = (): string[] =>
  Array.from({ length: RECOVERY_CODES }, () => {
    const digits = randomDigits(crypto.getRandomValues(new Uint8Array(RECOVERY_DIGITS)));
    return digits.toLowerCase().match(/.{4}/g)!.join("-");
  });

/**
 * Spends a code if the account has a second factor. Every check of a password is followed by this.
 * @throws FleetError of `kind` for a missing, wrong or used code; conflict after too many
 */
export async function checkCode(
  backend: Backend,
  { ID, Spec, Factor }: User,
  { code, nowMs, kind }: {
    code: string | undefined;
    nowMs: number;
    kind: "invalid" | "unauthorized";
  },
): Promise<void> {
  if (!Factor) return;
  if (!code) throw new FleetError(kind, CODE_NEEDED);
  const step = await stepOf(Factor.Secret, code, nowMs);
  const args = { id: ID, hash: await recoveryHash(code), ...(step === undefined ? {} : { step }) };
  // The call has no signal, so a client cannot keep its attempt from being counted.
  if ((await backend.call("user.check-code", args)).accepted) return;
  backend.log("warn", `the right password with a wrong code, for ${Spec.Name}`);
  throw new FleetError(kind, "the code is wrong or was used before: try the app's next code");
}
