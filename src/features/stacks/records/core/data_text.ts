import type { Config } from "@/src/model/files/config.ts";
import type { Secret } from "@/src/model/files/secret.ts";

/** The text that fleet has stored in a config or secret. */
export const dataText = ({ Spec }: Config | Secret): string =>
  new TextDecoder().decode(Uint8Array.fromBase64(Spec.Data ?? ""));
