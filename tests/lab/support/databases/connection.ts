import { readLines } from "@/src/base/lines.ts";
import type { Container } from "./containers.ts";
import type { Database } from "./stack.ts";

const END = "end of the answer";
/** Longer than fleet freezes a container. */
const ANSWER_MS = 60_000;
const MAX_LINE = 10_000;

/**
 * A client's connection to the database in one container. The client enters the container's
 * network, so it also reaches a host that is cut off. It is not one of the container's processes.
 */
export class Connection {
  readonly #client: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array<ArrayBuffer>>;
  readonly #lines: AsyncGenerator<string>;

  constructor({ client }: Pick<Database, "client">, { pid }: Container) {
    this.#client = new Deno.Command("nsenter", {
      args: ["-t", `${pid}`, "-n", "-m", "--", "/bin/sh", "-c", 'exec "$@" 2>&1', "sh", ...client],
      clearEnv: true,
      env: { PATH: Deno.env.get("PATH") ?? "" },
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    this.#input = this.#client.stdin.getWriter();
    this.#lines = readLines(this.#client.stdout, { maxChars: MAX_LINE, tooLong: "cut" });
  }

  /**
   * Returns the lines of the answer, after all statements have succeeded.
   * @throws Error with the client's output, if a statement fails or the connection ends
   */
  async ask(sql: string): Promise<string[]> {
    const timer = setTimeout(() => this.#kill(), ANSWER_MS);
    try {
      await this.#input.write(new TextEncoder().encode(`${sql}\nSELECT '${END}';\n`))
        .catch(() => {});
      const answer: string[] = [];
      for (let line; !(line = await this.#lines.next()).done;) {
        if (line.value === END) return answer;
        if (line.value !== "") answer.push(line.value);
      }
      throw new Error(answer.slice(-5).join("\n") || "the connection ended");
    } finally {
      clearTimeout(timer);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kill();
    await this.#input.close().catch(() => {});
    while (!(await this.#lines.next()).done);
    await this.#client.status;
  }

  #kill(): void {
    try {
      this.#client.kill("SIGKILL");
    } catch { /* The client has ended. */ }
  }
}
