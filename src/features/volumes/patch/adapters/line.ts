/** A helper process's line to its agent, and through it to the helper on the other node. */
import type { GenericSchema } from "valibot";
import { decode, type Infer } from "@/src/model/json.ts";
import type { Channel } from "../../transfer/adapters/framed_channel.ts";
import {
  frameFor,
  FrameWriter,
  type Message,
  messagesIn,
  type Partner,
  partnerOf,
  throwIfFailure,
} from "./frames.ts";
import type { Request } from "./jobs.ts";

const FRAME_BYTES = 1024 * 1024;
/** After so much work without a break, the line gets its turn. */
const SLICE_MS = 200;

export class Line {
  readonly #channel: Channel;
  readonly #unread: Record<Partner, Message[]> = { agent: [], peer: [] };
  /** The peer's messages wait in full frames, and in the frame that is being written. */
  readonly #fullFrames: Uint8Array[] = [];
  #fullBytes = 0;
  readonly #writer = new FrameWriter("peer");
  #isHeld = false;
  readonly #beganMs = performance.now();
  #waitedMs = 0;
  #sliceEndMs = 0;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** The time so far in which this process has not waited for a partner. */
  get workMs(): number {
    return Math.round(performance.now() - this.#beganMs - this.#waitedMs);
  }

  get unsentBytes(): number {
    return this.#fullBytes + this.#writer.messageBytes;
  }

  /** Queues a message for the peer. It leaves with the next `breathe` or `receive` that is due. */
  send(value: object, bytes?: Uint8Array): void {
    this.#writer.add(value, bytes);
    if (this.#writer.messageBytes >= FRAME_BYTES) this.#endFrame();
  }

  #endFrame(): void {
    this.#fullBytes += this.#writer.messageBytes;
    this.#fullFrames.push(this.#writer.take());
  }

  /** While this is set, messages for the peer stay in memory, and nothing waits for the network. */
  set isHeld(isHeld: boolean) {
    this.#isHeld = isHeld;
  }

  /**
   * Every loop awaits this between two pieces of work. It sends what is due, and shows the agent
   * that the work advances.
   * @throws FleetError unavailable if the agent has hung up
   */
  async breathe(): Promise<void> {
    if (this.unsentBytes >= FRAME_BYTES && !this.#isHeld) await this.flush();
    if (performance.now() < this.#sliceEndMs) return;
    this.#channel.sendProgress();
    await new Promise((resolve) => setTimeout(resolve));
    this.#channel.signal.throwIfAborted();
    this.#sliceEndMs = performance.now() + SLICE_MS;
  }

  async flush(): Promise<void> {
    if (this.#writer.messageBytes > 0) this.#endFrame();
    while (this.#fullFrames.length > 0) {
      await this.#waiting(this.#channel.sendBytes(this.#fullFrames.shift()!));
    }
    this.#fullBytes = 0;
  }

  /** The peer's next message. */
  async receive<S extends GenericSchema>(schema: S): Promise<Infer<S> & Pick<Message, "bytes">> {
    if (this.#unread.peer.length === 0) await this.flush();
    const { value, bytes } = await this.#next("peer");
    return Object.assign(decode(schema, value, "message") as object, { bytes }) as never;
  }

  /** Sends a message to the agent, and returns its answer. The agent is the same program. */
  async ask<Answer>(request: Request): Promise<Answer> {
    await this.tell(request);
    return await this.fromAgent();
  }

  async fromAgent<Answer>(): Promise<Answer> {
    return (await this.#next("agent")).value as Answer;
  }

  tell(value: object): Promise<void> {
    return this.#channel.sendBytes(frameFor("agent", value));
  }

  async #next(partner: Partner): Promise<Message> {
    while (this.#unread[partner].length === 0) {
      const frame = await this.#waiting(this.#channel.receiveBytes());
      const from = partnerOf(frame);
      this.#unread[from] = [...messagesIn(frame).reverse(), ...this.#unread[from]];
    }
    const message = this.#unread[partner].pop()!;
    throwIfFailure(message);
    return message;
  }

  async #waiting<T>(promise: Promise<T>): Promise<T> {
    const beganMs = performance.now();
    try {
      return await promise;
    } finally {
      this.#waitedMs += performance.now() - beganMs;
    }
  }
}
