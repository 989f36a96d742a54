const FOLDER = new URL("../../../src/features/repos/adapters/testdata/", import.meta.url);

/** A file that real sops wrote. `NAME.plain` is the file as sops decrypts it. */
export const sopsBytes = (name: string): Uint8Array => Deno.readFileSync(new URL(name, FOLDER));
export const sopsText = (name: string): string => new TextDecoder().decode(sopsBytes(name));

export const AGE_KEY = sopsText("age.txt");
export const SOPS_FILES = [...Deno.readDirSync(FOLDER)]
  .flatMap(({ name }) => /^(.*)\.plain$/.exec(name)?.[1] ?? []).sort();
