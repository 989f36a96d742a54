import { chunksOf } from "./chunks.ts";

/** A server-sent event, in the format that the agent writes. */
export interface ServerEvent {
  readonly name: string;
  /**
   * The stream position at which to resume after this event. Empty if the position is unchanged.
   */
  readonly id: string;
  readonly data: string;
}

const END = "\n\n";

/** Yields the events in a stream until the stream ends. An incomplete final event is ignored. */
export async function* readEvents(body: ReadableStream<Uint8Array>): AsyncGenerator<ServerEvent> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const value of chunksOf(body)) {
    // Search only the new text and the last character of `rest`, which may be the start of a
    // separator. The earlier text has already been searched.
    const from = Math.max(0, rest.length - 1);
    rest += decoder.decode(value, { stream: true });
    for (let end = rest.indexOf(END, from); end >= 0; end = rest.indexOf(END)) {
      const event = parse(rest.slice(0, end));
      rest = rest.slice(end + END.length);
      if (event.name !== "") yield event;
    }
  }
}

function parse(text: string): ServerEvent {
  const fields = { event: "", id: "", data: "" };
  for (const line of text.split("\n")) {
    const at = line.indexOf(": ");
    const name = line.slice(0, at);
    if (name === "event" || name === "id" || name === "data") fields[name] = line.slice(at + 2);
  }
  return { name: fields.event, id: fields.id, data: fields.data };
}
