/** The keys with which proxies and receivers know each other. Each node makes its own. */
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { messageOf } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { createPeerCertificate } from "@/src/adapters/crypto/domain_certificate.ts";
import type { RecordKeys } from "@/src/adapters/crypto/record_keys.ts";
import type { ReceiverNode } from "@/src/model/calls/session.ts";
import { receiverNames } from "../core/receiver_config.ts";
import type { NodeKeys } from "../core/state.ts";

interface Options {
  readonly nodeId: string;
  readonly dataDir: string;
  readonly dataKeys: RecordKeys;
  readonly logger: Logger;
}

interface Pair {
  readonly certPem: string;
  readonly keyPem: string;
}

export class NodeCertificates {
  readonly #options: Options;
  readonly #path: string;
  readonly #own: Pair;
  #last: { readonly nodes: readonly ReceiverNode[]; readonly keys: NodeKeys } | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#path = `${options.dataDir}/receiver`;
    this.#own = this.#read() ?? this.#create();
  }

  /** As the node reports it: DER in base64. */
  get certificate(): string {
    return this.#own.certPem.replace(/-----[^-]+-----|\s/g, "");
  }

  /** This node's key, and the certificates that the nodes have reported for their own names. */
  keysFor(nodes: readonly ReceiverNode[]): NodeKeys {
    if (this.#last?.nodes === nodes) return this.#last.keys;
    const { certPem, keyPem } = this.#own;
    const others = nodes.filter(({ nodeId }) => nodeId !== this.#options.nodeId);
    const keys = { own: certPem + keyPem, trusted: certPem + others.map(checked).join("") };
    this.#last = { nodes, keys };
    return keys;
  }

  remove(): void {
    try {
      Deno.removeSync(this.#path);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }

  get #place(): string {
    return `receiver key of node ${this.#options.nodeId}`;
  }

  /** A file that is damaged, or sealed with an earlier data key, counts as none. */
  #read(): Pair | undefined {
    try {
      const plain = this.#options.dataKeys.open(Deno.readFileSync(this.#path), this.#place);
      return JSON.parse(new TextDecoder().decode(plain)) as Pair;
    } catch {
      return undefined;
    }
  }

  /** A key that cannot be stored works too. The node then makes another at its next start. */
  #create(): Pair {
    const { nodeId, dataKeys, logger } = this.#options;
    const pair = createPeerCertificate(receiverNames(nodeId));
    const sealed = dataKeys.seal(new TextEncoder().encode(JSON.stringify(pair)), this.#place);
    try {
      Deno.writeFileSync(this.#path, sealed, { mode: 0o600 });
    } catch (error) {
      logger.log("warn", "the receiver's key was not stored", { error: messageOf(error) });
    }
    return pair;
  }
}

/** Empty if the certificate could stand for another node, or would make HAProxy refuse the file. */
function checked({ nodeId, certificate = "" }: ReceiverNode): string {
  const name = receiverNames(nodeId);
  try {
    const parsed = new X509Certificate(Buffer.from(certificate, "base64"));
    const isOwn = parsed.subject === `CN=${name}` && parsed.subjectAltName === `DNS:${name}`;
    return isOwn && !parsed.ca ? `${parsed.toString().trim()}\n` : "";
  } catch {
    return "";
  }
}
