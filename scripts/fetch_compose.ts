import { engineFolder, fetchEngine } from "./fetch_engine.ts";

/** The path of Debian sid's Docker Compose, which is fetched with its engine if necessary. */
export async function fetchCompose(): Promise<string> {
  await fetchEngine("sid");
  return `${engineFolder("sid")}/cli-plugins/docker-compose`;
}

if (import.meta.main) console.log(await fetchCompose());
