import { Reader } from "../adapters/reader/reader.ts";
import type { ReaderOptions } from "../adapters/reader/reader_process.ts";
import { Remembered } from "../adapters/reader/remembered.ts";
import type { ComposeReader } from "../api/compose_reader.ts";
import { ownCommand } from "./own_command.ts";
import type { imageLines } from "../core/stack/write/image_lines.ts";
import type { withoutSecretValues } from "../core/stack/load/pasted.ts";
import type { readProject } from "../core/stack/load/pasted_project.ts";

/** The jobs of the reader's process. A feature adds its own with `declare module`. */
export interface ReaderJobs {
  readProject: typeof readProject;
  withoutSecretValues: typeof withoutSecretValues;
  imageLines: typeof imageLines;
}

/** `src/adapters/reader/DESIGN.md` explains these limits. */
const LIMITS = { memoryMib: 512, cpuSeconds: 60, timeoutMs: 5 * 60_000, idleMs: 15_000 };

/** The options of a reader that starts this program. */
export const readerCommand = (limits: typeof LIMITS): ReaderOptions => ({
  get command() {
    return ownCommand().command;
  },
  get args() {
    return [...ownCommand().args, "__read-files"];
  },
  ...limits,
});

/** Reads users' files outside the agent's process. There is one, so its limits hold for the node. */
export const fileReader = new Reader<Readonly<ReaderJobs>>(readerCommand(LIMITS));

/** Room for about a hundred usual projects. */
const projects = new Remembered(512 * 1024);

/** The reader for the compose files that the user `name` sends. */
export function composeReaderOf(name: string): ComposeReader {
  return {
    readProject: (...given) =>
      projects.answer([name, given], () => fileReader.run({ name }, "readProject", ...given)),
    withoutSecretValues: (...given) => fileReader.run({ name }, "withoutSecretValues", ...given),
    imageLines: (texts) => fileReader.run({ name }, "imageLines", texts),
  };
}
