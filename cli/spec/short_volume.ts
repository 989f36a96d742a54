import { bad } from "@/src/base/errors.ts";
import { PROPAGATIONS } from "./mount.ts";

/** A value of `run -v`. */
export interface ShortVolume {
  readonly isPath: boolean;
  readonly source: string;
  readonly target: string;
  /** The options as fields of `--mount`. */
  readonly fields: readonly string[];
  /** `z` or `Z`, for SELinux. */
  readonly relabel: string | undefined;
}

/** Parses `SOURCE:/TARGET[:OPTIONS]`. @throws FleetError invalid */
export function parseShortVolume(text: string): ShortVolume {
  const [, source, target, options] = /^([^:]+):(\/[^:]*)(?::([^:]+))?$/.exec(text) ?? [];
  if (/^\/[^:]*$/.test(text)) {
    bad(`a volume needs a name to keep its data when the task is replaced: write NAME:${text}`);
  }
  if (!source || !target) {
    bad("write it as NAME:/path or /folder:/path, with :ro if it is read-only");
  }
  const isPath = /^[./]/.test(source);
  if (!isPath && !/^[a-zA-Z0-9][\w.-]*$/.test(source)) {
    bad(`"${source}" is not a volume's name: begin a path with / or ./`);
  }
  const fields: string[] = [];
  let relabel: string | undefined;
  for (const option of options?.split(",") ?? []) {
    if (option === "ro") fields.push("readonly");
    else if (option === "nocopy" && !isPath) fields.push("volume-nocopy");
    else if (PROPAGATIONS.includes(option) && isPath) fields.push(`bind-propagation=${option}`);
    else if (option === "z" || option === "Z") relabel = option;
    else if (option !== "rw") {
      bad(`"${option}" is not an option of this mount: use ro or rw, or --mount`);
    }
  }
  return { isPath, source, target, fields, relabel };
}

/** The volume as a value of `--mount`. With `creates`, a missing folder is created. */
export function mountText(
  { isPath, source, target, fields }: ShortVolume,
  creates: boolean,
): string {
  return [
    `type=${isPath ? "bind" : "volume"}`,
    `source=${source}`,
    `target=${target}`,
    ...fields,
    ...(isPath && creates ? ["bind-create-src"] : []),
  ].map((field) => `"${field.replaceAll('"', '""')}"`).join(",");
}

/** After the image, `-v` without `SOURCE:/TARGET` is the container's flag, as in `nginx -v`. */
export function isContainersV(word: string, next: string): boolean {
  const [, rest] = /^(?:-v|--volume(?==|$))(.*)$/s.exec(word) ?? [];
  return rest !== undefined && !/^[^-:][^:]*:\/(?!\/)/.test(rest || next);
}
