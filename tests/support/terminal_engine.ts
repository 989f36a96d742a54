import { writeAll } from "@/src/base/duplex.ts";
import { CONTAINER, type EngineRequest } from "./exchange_world.ts";

const EXEC = "e".repeat(64);

/**
 * A fake engine with one container. The container's log contains the line `hello`. Terminals and
 * attached connections echo their input, prefixed with `> `.
 */
export async function terminalEngine(request: EngineRequest): Promise<void> {
  const { line, connection } = request;
  await readBody(request);
  const answer = async (status: string, body: string) => {
    const head = `HTTP/1.1 ${status}\r\ncontent-type: application/json\r\n`;
    const text = `${head}content-length: ${body.length}\r\n\r\n${body}`;
    await writeAll(connection, new TextEncoder().encode(text));
    await connection.closeWrite();
  };
  if (line === `POST /containers/${CONTAINER}/exec`) {
    return await answer("201 Created", JSON.stringify({ Id: EXEC }));
  }
  if (line === `GET /exec/${EXEC}/json`) {
    return await answer("200 OK", JSON.stringify({ ContainerID: CONTAINER }));
  }
  if (line.startsWith(`POST /exec/${EXEC}/resize`)) return await answer("200 OK", "");
  if (/^POST .*\/(start|attach)$/.test(line)) return await echo(request);
  await answer("200 OK", "hello");
}

async function readBody({ head, rest, connection }: EngineRequest): Promise<void> {
  let left = Number(/content-length: (\d+)/.exec(head)?.[1] ?? 0) - rest.length;
  while (left > 0) left -= await connection.read(new Uint8Array(left)) ?? left;
}

async function echo({ connection }: EngineRequest): Promise<void> {
  const upgraded = "HTTP/1.1 101 UPGRADED\r\ncontent-type: application/raw\r\n\r\n";
  await writeAll(connection, new TextEncoder().encode(upgraded));
  const buffer = new Uint8Array(1024);
  for (let count; (count = await connection.read(buffer)) !== null;) {
    await writeAll(connection, new TextEncoder().encode("> "));
    await writeAll(connection, buffer.slice(0, count));
  }
  await connection.closeWrite();
}
