/**
 * Builds the dashboard into a folder: the page, its icon, a style sheet, a script and the script's
 * chunks. Each file is written in two forms: one compressed with gzip, the other with Brotli. The
 * names of scripts and style sheets contain a hash of the content, so that browsers can cache these
 * files.
 *
 *     deno run -A scripts/bundle_ui.ts        into dist/ui, for an agent that runs from source
 */
import { createHash } from "node:crypto";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { minify } from "terser";
import { cached } from "./build_cache.ts";
import { fromRoot } from "./run.ts";
import { denoBundle } from "./split_bundle.ts";

/**
 * Builds the dashboard into `folder`. Concurrent builds of the same source are safe: they produce
 * identical files, and each file is renamed into place atomically.
 */
export async function bundleUi(folder: string): Promise<void> {
  const work = await Deno.makeTempDir({ prefix: "fleet-ui-" });
  try {
    await denoBundle("ui/main.tsx", work, ["--platform", "browser", "--minify"]);
    await Deno.mkdir(folder, { recursive: true });
    const written = new Set<string>();
    const write: Write = async (name, text) => {
      for (const file of await writeCoded(folder, name, text)) written.add(file);
    };
    const script = await writeScripts(work, write);
    const style = await writeNamed(
      write,
      "style",
      "css",
      await Deno.readTextFile(`${work}/main.css`),
    );
    const page = (await Deno.readTextFile(fromRoot("ui/index.html")))
      .replace("{{script}}", script.name).replace("{{style}}", style)
      .replace("</head>", `${script.needed.map(preloadTag).join("")}</head>`);
    await write("index.html", page);
    await write("icon.svg", await Deno.readTextFile(fromRoot("ui/icon.svg")));
    for (const { name } of [...Deno.readDirSync(folder)]) {
      if (/\.(gz|br)$/.test(name) && !written.has(name)) await Deno.remove(`${folder}/${name}`);
    }
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}

/** Writes `text` to the files `NAME.gz` and `NAME.br`. */
type Write = (name: string, text: string) => Promise<void>;

interface Entry {
  readonly name: string;
  /** The names of the chunks that the entry imports statically. */
  readonly needed: readonly string[];
}

/**
 * Writes all scripts and returns the entry point, `main.js`. `deno bundle` adds a content hash only
 * to the file names of chunks, so this function adds one to the entry point's name.
 */
async function writeScripts(from: string, write: Write): Promise<Entry> {
  let entry: Entry | undefined;
  for await (const { name } of Deno.readDir(from)) {
    if (!name.endsWith(".js")) continue;
    const text = new TextDecoder().decode(
      await cached(smaller, await Deno.readTextFile(`${from}/${name}`)),
    );
    if (name === "main.js") {
      const needed = [...text.matchAll(/\bfrom"\.\/([^"]+)"/g)].map(([, chunk]) => chunk!);
      entry = { name: await writeNamed(write, "main", "js", text), needed };
    } else await write(name, text);
  }
  if (!entry) throw new Error("the bundle of the dashboard has no main.js");
  // Reject any chunk that imports `main.js`. The import would fail, because the entry point has
  // been renamed to include its hash.
  for await (const { name } of Deno.readDir(from)) {
    if (
      name !== "main.js" && (await Deno.readTextFile(`${from}/${name}`)).includes('"./main.js"')
    ) {
      throw new Error(`${name} imports the entry: move what it needs into a file of its own`);
    }
  }
  return entry;
}

/**
 * Minifies a script again with terser, because the output of `deno bundle` is larger and compresses
 * worse. Property names are not mangled, because some of them must match the agent's responses.
 */
async function smaller(script: string): Promise<Uint8Array> {
  const { code } = await minify(script, { module: true, compress: { passes: 2 }, ecma: 2020 });
  return new TextEncoder().encode(code!);
}

/**
 * Returns a preload tag, which lets the browser fetch a chunk before it has parsed the importing
 * script.
 */
function preloadTag(chunk: string): string {
  return `<link rel="modulepreload" href="${chunk}">`;
}

async function writeNamed(write: Write, name: string, type: string, text: string) {
  const hash = createHash("sha256").update(text).digest("hex").slice(0, 12);
  await write(`${name}-${hash}.${type}`, text);
  return `${name}-${hash}.${type}`;
}

async function writeCoded(folder: string, name: string, text: string): Promise<string[]> {
  const forms = {
    [`${name}.gz`]: gzipSync(text, { level: 9 }),
    // Brotli files are a seventh smaller than gzip files, but browsers accept them only over HTTPS
    // and from localhost.
    [`${name}.br`]: await cached((plain) => brotliCompressSync(plain), text),
  };
  for (const [file, bytes] of Object.entries(forms)) {
    const unfinished = `${folder}/.${file}.${Deno.pid}`;
    await Deno.writeFile(unfinished, bytes);
    await Deno.rename(unfinished, `${folder}/${file}`);
  }
  return Object.keys(forms);
}

if (import.meta.main) await bundleUi(fromRoot("dist/ui"));
