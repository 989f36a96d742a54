import { fnv32 } from "../../base/fnv.ts";

/** The cache is cleared when it holds this many answers. A full cache takes at most 7 MiB. */
const MAX_ANSWERS = 4_096;
/** Longer questions are not cached. They are rare, because a name has at most 255 bytes. */
const MAX_QUESTION_BYTES = 512;
/** Size of the id at the start of a DNS message (RFC 1035 4.1.1). Each query has a new id. */
const ID_BYTES = 2;

interface Entry<T> {
  readonly asker: string;
  readonly question: Uint8Array;
  readonly answer: T;
}

/**
 * Caches answers by the client's address and all bytes of the question except its id. So questions
 * that differ in flags, spelling or extensions have separate answers.
 *
 * After a hash collision, the newer question replaces the older one. This costs time, but never
 * gives a wrong answer.
 */
export class AnswerCache<T> {
  readonly #entries = new Map<number, Entry<T>>();

  find(asker: string, question: Uint8Array): T | undefined {
    const entry = this.#entries.get(hashOf(asker, question));
    return entry?.asker === asker && isSame(entry.question, question) ? entry.answer : undefined;
  }

  /** Caches an answer. Copies `question`, because the caller may reuse its buffer. */
  add(asker: string, question: Uint8Array, answer: T): void {
    if (question.length > MAX_QUESTION_BYTES) return;
    if (this.#entries.size >= MAX_ANSWERS) this.clear();
    const entry = { asker, question: new Uint8Array(question), answer };
    this.#entries.set(hashOf(asker, question), entry);
  }

  clear(): void {
    this.#entries.clear();
  }
}

/** Hashes a client's question to 30 bits, so that V8 can store the hash without allocating. */
function hashOf(asker: string, question: Uint8Array): number {
  let hash = fnv32(asker);
  for (let i = ID_BYTES; i < question.length; i++) {
    hash = Math.imul(hash ^ question[i]!, 0x01000193);
  }
  return hash >>> 2;
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = ID_BYTES; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}
