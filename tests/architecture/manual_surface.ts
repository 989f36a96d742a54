/** Reads from the user docs what is public. */
import { join } from "node:path";
import type { Schema } from "@/scripts/api/route_types.ts";

/**
 * A subject, such as a command, and its items, such as flags. An item contains no spaces. Each item
 * is one ability, so that a compatible change only adds items.
 */
export type Row = readonly [subject: string, ...items: string[]];

interface Operation {
  readonly parameters: readonly { readonly name: string; readonly in: string }[];
  readonly responses: Record<number, { content?: Record<string, { schema: Schema }> }>;
}

/** The pages, and the examples that they tell people to copy. */
const PLACES = ["README.md", "client/README.md", "contrib", "docs/guides", "docs/reference"];
const COMMANDS = "docs/reference/commands/";

export class Manual {
  readonly #root: string;
  readonly #pages: ReadonlyMap<string, string>;
  /** The text of all pages. */
  readonly text: string;

  constructor(root: string) {
    this.#root = root;
    const files = PLACES.flatMap((place) => this.#filesIn(place));
    this.#pages = new Map(files.map((file) => [file, this.#read(file)]));
    this.text = [...this.#pages.values()].join("\n");
  }

  /** The routes under `/fleet` that a page names, such as `GET /fleet/status`. */
  routes(): string[] {
    return [...new Set(this.text.match(/\b(GET|POST|PUT|DELETE) \/fleet\/[\w/{}-]+/g))].sort();
  }

  /** The part of the code's surface that the manual shows. */
  shownOf(rows: readonly Row[]): Row[] {
    return rows.flatMap(([subject, ...items]): Row[] => {
      const shown = items.filter(this.#testFor(subject));
      return shown.length > 0 ? [[subject, ...shown]] : [];
    });
  }

  /**
   * The compose keys that take effect, and the parameters and fields of the public routes. Other
   * tests compare these two documents with the code.
   */
  ownRows(): Row[] {
    return [...this.#composeKeys(), ...this.#routeFields()];
  }

  #testFor(subject: string): (item: string) => boolean {
    if (/^fleet\b/.test(subject)) {
      const help = this.#helpOf(subject);
      return (item) => help !== undefined && isInHelp(help, item);
    }
    if (/^(API|dashboard \/api) /.test(subject)) {
      const named = this.routes().map((route) => route.replace(/\{\w+\}/g, "{}"));
      const method = subject.split(" ").at(-1);
      // Docker's API is public as a whole.
      return (path) => !path.startsWith("/fleet/") || named.includes(`${method} ${path}`);
    }
    if (subject.startsWith("dashboard ")) {
      const pages = this.#read("docs/reference/api.md") + this.#read("docs/reference/git.md");
      return (path) => pages.includes(path.replace(/(?<=.)\/(\{\}|\*).*/, ""));
    }
    if (subject.startsWith("client ") || subject === "exit codes") return () => true;
    const text = subject === "webhook" ? this.#section("notifications", "Webhooks") : this.text;
    // A metric's labels and a flag's value count with the name.
    return (item) => hasWord(text, item.replace(/[{=].*/, ""));
  }

  #helpOf(command: string): string | undefined {
    const pages = [...this.#pages].filter(([file]) => file.startsWith(COMMANDS));
    const usage = new RegExp(`^Usage: ${command}( [^a-z].*)?$[^]*?^\`\`\``, "m");
    const help = usage.exec(pages.map(([, text]) => text).join("\n"))?.[0];
    // The table of the policy has a second name that the help leaves out.
    return command === "fleet policy set" ? help + this.#section("settings", "Policy") : help;
  }

  #section(page: string, heading: string): string {
    const [, rest = ""] = this.#read(`docs/reference/${page}.md`).split(`# ${heading}\n`);
    return rest.split("\n#")[0]!;
  }

  #composeKeys(): Row[] {
    const page = this.#read("docs/reference/compose-keys.md");
    return [...page.matchAll(/^\| (.+?) \| (.+?) \| honoured \|/gm)].map(([, under, keys]) => [
      `compose keys of ${under!.replaceAll("`", "")}`,
      ...keys!.replaceAll("`", "").split(", "),
    ]);
  }

  #routeFields(): Row[] {
    const paths: Record<string, Record<string, Operation>> =
      JSON.parse(this.#read("docs/openapi.json")).paths;
    return Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, { parameters, responses }]): Row => [
        `${method.toUpperCase()} ${path}`,
        ...parameters.filter((one) => one.in === "query").map(({ name }) => `?${name}`),
        ...fieldsOf(responses[200]?.content?.["application/json"]?.schema ?? {}, ""),
      ])
    );
  }

  #filesIn(place: string): string[] {
    if (Deno.statSync(join(this.#root, place)).isFile) return [place];
    return [...Deno.readDirSync(join(this.#root, place))]
      .flatMap(({ name }) => this.#filesIn(`${place}/${name}`));
  }

  #read(file: string): string {
    return Deno.readTextFileSync(join(this.#root, file));
  }
}

function hasWord(text: string, word: string): boolean {
  return new RegExp(`(?<![\\w-])${RegExp.escape(word)}(?![\\w-])`).test(text);
}

/** `-f/--force` and `--mode=global` need both of their words. */
function isInHelp(help: string, item: string): boolean {
  if (item.startsWith("args/")) return true;
  return item.split(/[/=]/).every((word) => word === "" || hasWord(help, word));
}

/** The path of each value in an answer, such as `.Apps[].Name`. */
function fieldsOf({ items, properties }: Schema, path: string): string[] {
  if (items) return fieldsOf(items, `${path}[]`);
  if (!properties) return [path];
  return Object.entries(properties).flatMap(([name, field]) => fieldsOf(field, `${path}.${name}`));
}
