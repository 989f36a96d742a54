/**
 * The schema of a secret: a confidential file that the cluster stores and mounts into containers.
 */
import { type Infer, list, obj, opt, str, uint } from "../json.ts";
import { annotationFields, Driver, metaFields } from "../meta.ts";

/** `Data` is standard base64. The API never returns it. */
export const SecretSpec = obj({
  ...annotationFields,
  Data: opt(str),
  Driver: opt(Driver),
  Templating: opt(Driver),
});
export type SecretSpec = Infer<typeof SecretSpec>;

export const Secret = obj({
  ...metaFields,
  Spec: SecretSpec,
  /** Internal: short hashes of the data that people have replaced under this name, oldest first. */
  Replaced: opt(list(uint)),
});
export type Secret = Infer<typeof Secret>;
