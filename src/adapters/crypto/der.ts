// The whole package would add ciphers, RSA and TLS to each agent's memory.
// @ts-types="./node_forge.d.ts"
import asn1 from "node-forge/lib/asn1.js";
import type { Asn1 } from "./node_forge.d.ts";

export type { Asn1 };

const { Class, Type } = asn1;

export const sequence = (...values: Asn1[]) =>
  asn1.create(Class.UNIVERSAL, Type.SEQUENCE, true, values);
export const set = (...values: Asn1[]) => asn1.create(Class.UNIVERSAL, Type.SET, true, values);
export const oid = (dotted: string) =>
  asn1.create(Class.UNIVERSAL, Type.OID, false, asn1.oidToDer(dotted).getBytes());
const utf8 = (text: string) =>
  asn1.create(Class.UNIVERSAL, Type.UTF8, false, toBinary(new TextEncoder().encode(text)));
/**
 * Encodes text as PrintableString if possible, otherwise as UTF8String. RFC 5280 recommends this,
 * and other certificate tools do the same.
 */
export const printableOrUtf8 = (text: string) =>
  /^[A-Za-z0-9 '()+,\-./:=?]*$/.test(text)
    ? asn1.create(Class.UNIVERSAL, Type.PRINTABLESTRING, false, text)
    : utf8(text);
export const boolean = (value: boolean) =>
  asn1.create(Class.UNIVERSAL, Type.BOOLEAN, false, value ? "\xff" : "\x00");
export const nothing = () => asn1.create(Class.UNIVERSAL, Type.NULL, false, "");
export const octets = (bytes: string) =>
  asn1.create(Class.UNIVERSAL, Type.OCTETSTRING, false, bytes);
/** A bit string; the last `unused` bits of its last byte are padding. */
export const bits = (bytes: string, unused = 0) =>
  asn1.create(Class.UNIVERSAL, Type.BITSTRING, false, String.fromCharCode(unused) + bytes);
export const integer = (bytes: string) => asn1.create(Class.UNIVERSAL, Type.INTEGER, false, bytes);
export const context = (tag: number, constructed: boolean, value: Asn1[] | string) =>
  asn1.create(Class.CONTEXT_SPECIFIC, tag, constructed, value);

/** UTCTime up to 2049, GeneralizedTime after (RFC 5280, 4.1.2.5). */
export function time(ms: number): Asn1 {
  const text = new Date(ms).toISOString().replace(/[-:T]/g, "").slice(0, 14) + "Z";
  return ms < Date.UTC(2050, 0, 1)
    ? asn1.create(Class.UNIVERSAL, Type.UTCTIME, false, text.slice(2))
    : asn1.create(Class.UNIVERSAL, Type.GENERALIZEDTIME, false, text);
}

export function toDer(value: Asn1): Uint8Array {
  return fromBinary(asn1.toDer(value).getBytes());
}

/** @throws when the bytes are not valid DER */
export function fromDer(bytes: Uint8Array): Asn1 {
  // The bit strings that fleet reads hold keys and signatures, so the parser must not try to decode
  // their contents as nested ASN.1.
  const options = { strict: true, parseAllBytes: true, decodeBitStrings: false };
  return asn1.fromDer(toBinary(bytes), options);
}

export function toBinary(bytes: Uint8Array): string {
  let out = "";
  for (const byte of bytes) out += String.fromCharCode(byte);
  return out;
}

export function fromBinary(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}

/** Returns the child at the zero-based `index`. @throws Error when it is missing */
export function child(value: Asn1, index: number): Asn1 {
  const children = value.value;
  const found = Array.isArray(children) ? children[index] : undefined;
  if (!found) throw new Error(`ASN.1 value ${index} is missing`);
  return found;
}
