/** Types for the parts of node-forge that `der.ts` uses. The package has no types. */
export interface Asn1 {
  /** The children of a constructed value, or the bytes of a primitive one as a binary string. */
  readonly value: Asn1[] | string;
}

interface ByteBuffer {
  getBytes(): string;
}

type UniversalType =
  | "BOOLEAN"
  | "INTEGER"
  | "BITSTRING"
  | "OCTETSTRING"
  | "NULL"
  | "OID"
  | "UTF8"
  | "SEQUENCE"
  | "SET"
  | "PRINTABLESTRING"
  | "UTCTIME"
  | "GENERALIZEDTIME";

declare const asn1: {
  readonly Class: Readonly<Record<"UNIVERSAL" | "CONTEXT_SPECIFIC", number>>;
  readonly Type: Readonly<Record<UniversalType, number>>;
  create(tagClass: number, type: number, constructed: boolean, value: Asn1[] | string): Asn1;
  oidToDer(dotted: string): ByteBuffer;
  toDer(value: Asn1): ByteBuffer;
  fromDer(bytes: string, options: object): Asn1;
};
export default asn1;
