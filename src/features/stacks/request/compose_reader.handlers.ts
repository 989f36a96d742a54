/** The parser of compose files for an API that runs without an agent, as in tests. */
import type { ComposeReader } from "@/src/api/compose_reader.ts";
import { withoutSecretValues } from "@/src/core/stack/load/pasted.ts";
import { readProject } from "@/src/core/stack/load/pasted_project.ts";
import { imageLines } from "@/src/core/stack/write/image_lines.ts";

/** Parses in this process. Unlike the agent's reader, it has no limits on memory and time. */
export const IN_PROCESS: ComposeReader = { readProject, withoutSecretValues, imageLines };
