import { createHash } from "node:crypto";
import { abortable } from "../../base/abortable.ts";
import type { Clock } from "../../base/clock.ts";
import { FleetError, withCause } from "../../base/errors.ts";
import { isDigest } from "../../model/images/cluster_image.ts";
import {
  type FetchedManifest,
  type TagHead,
  tagsIn,
  tokenIn,
} from "../../model/images/remote_image.ts";
import { HUB } from "../../model/images/registry_login.ts";
import { realClock } from "../host/real_clock.ts";
import type { OutsideRequest } from "../outgoing/fetch_outside.ts";
import { type Access, CERTS_FOLDER, fetchAsEngine, waysToConnect } from "./engine_trust.ts";
import { addressesOf, isOffLimits } from "./local_targets.ts";
import { withinLimit } from "./rate_limit.ts";

/** The host of Docker Hub's registry API. */
const HUB_HOST = "registry-1.docker.io";
const ACCEPT = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join(", ");
const ANSWER_TIMEOUT_MS = 10_000;
/** The download of a layer fails after this time without data. */
const STALL_MS = 60_000;
/** The limit for a manifest, a configuration, or a page of tags. Docker Hub may send all tags at once. */
const MAX_ANSWER_BYTES = 16 * 1024 * 1024;
const MAX_TOKEN_BYTES = 64 * 1024;
const MAX_REDIRECTS = 10;
const REDIRECTS = [301, 302, 303, 307, 308];
const TAGS_PER_PAGE = 1_000;
const MAX_PAGES = 1_000;
const MAX_TAGS = 200_000;
const MAX_AUTHORIZATIONS = 1_000;

/** One repository of a registry, with the login for it. */
export interface Repository {
  /** `host[:port]`, or `docker.io`. */
  readonly registry: string;
  readonly name: string;
  readonly login?: { readonly username: string; readonly password: string };
  /** True if the engine's settings allow any certificate, and plain HTTP. */
  readonly isInsecure: boolean;
}

/** Reads images from registries outside the cluster, as an engine does. */
export class Upstream {
  /**
   * Caches each repository's `Authorization` header, together with the login that produced it. The
   * key is the registry and the repository name. Tokens expire after some minutes, so a 401
   * response causes the header to be replaced.
   */
  readonly #authorization = new Map<string, { readonly login: string; readonly header: string }>();
  readonly #resolve: typeof addressesOf;
  readonly #clock: Clock;
  readonly #certsFolder: string;

  constructor(
    resolve: typeof addressesOf = addressesOf,
    clock: Clock = realClock,
    certsFolder: string = CERTS_FOLDER,
  ) {
    this.#certsFolder = certsFolder;
    this.#clock = clock;
    this.#resolve = resolve;
  }

  /** @throws FleetError unavailable, unauthorized, not-found */
  async head(repository: Repository, tag: string, signal: AbortSignal): Promise<TagHead> {
    const { headers } = await this.#read(repository, `manifests/${tag}`, signal, "HEAD");
    const [left, all] = ["remaining", "limit"].map((name) =>
      parseInt(headers.get(`ratelimit-${name}`) ?? "")
    );
    const isScarce = left! <= all! / 2;
    const digest = headers.get("docker-content-digest") ?? "";
    if (isDigest(digest)) return { digest, isScarce };
    // Registries need not send the header.
    const { bytes } = await this.#read(repository, `manifests/${tag}`, signal);
    return { digest: digestOf(bytes), isScarce };
  }

  /** @throws FleetError unavailable, unauthorized, not-found */
  async manifest(
    repository: Repository,
    digest: string,
    signal: AbortSignal,
  ): Promise<FetchedManifest> {
    const { bytes, headers } = await this.#file(repository, "manifests", digest, signal);
    return { bytes, mediaType: headers.get("content-type") ?? "" };
  }

  /** @throws FleetError unavailable, unauthorized, not-found */
  async config(repository: Repository, digest: string, signal: AbortSignal): Promise<Uint8Array> {
    return (await this.#file(repository, "blobs", digest, signal)).bytes;
  }

  /**
   * Reads all pages, because some registries list the oldest tags first.
   * @throws FleetError unavailable, unauthorized, not-found
   */
  async tags(
    repository: Repository,
    keeps: (tag: string) => boolean,
    signal: AbortSignal,
  ): Promise<string[]> {
    let tags: string[] = [];
    let query = `n=${TAGS_PER_PAGE}`;
    for (let page = 0; page < MAX_PAGES; page++) {
      const { bytes, headers } = await this.#read(repository, `tags/list?${query}`, signal);
      tags = tags.concat(tagsIn(bytes).filter(keeps));
      if (tags.length > MAX_TAGS) break;
      // Only the link's query counts, so that the login goes to no other address.
      const next = /<[^<>?]*\?([^<>]*)>\s*;\s*rel="?next/.exec(headers.get("link") ?? "")?.[1];
      if (next === undefined) return tags;
      query = next;
    }
    const { registry, name } = repository;
    throw new FleetError("unavailable", `${registry} has too many tags of ${name} to read them`);
  }

  /** @throws FleetError unavailable, unauthorized, not-found */
  async *blob(
    repository: Repository,
    digest: string,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const stalled = new AbortController();
    const fail = () =>
      stalled.abort(new FleetError("unavailable", `${repository.registry} sends nothing more`));
    let timer = setTimeout(fail, STALL_MS);
    try {
      const limit = AbortSignal.any([signal, stalled.signal]);
      const response = await this.#get(repository, `blobs/${digest}`, limit);
      for await (const piece of response.body ?? []) {
        clearTimeout(timer);
        yield piece;
        timer = setTimeout(fail, STALL_MS);
      }
    } finally {
      clearTimeout(timer);
    }
  }

  /** The digest can come from the registry's own answers, and becomes part of a path. */
  async #file(repository: Repository, kind: string, digest: string, signal: AbortSignal) {
    const file = isDigest(digest) && await this.#read(repository, `${kind}/${digest}`, signal);
    if (file && digestOf(file.bytes) === digest) return file;
    throw new FleetError("unavailable", `${repository.registry} has a file with a wrong digest`);
  }

  /** A short answer as a whole. */
  async #read(
    repository: Repository,
    path: string,
    signal: AbortSignal,
    method = "GET",
  ): Promise<{ readonly bytes: Uint8Array; readonly headers: Headers }> {
    const timeout = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
    const { registry } = repository;
    try {
      const limit = AbortSignal.any([signal, timeout]);
      const response = await this.#get(repository, path, limit, method);
      const bytes = await bodyOf(registry, response, MAX_ANSWER_BYTES);
      return { bytes, headers: response.headers };
    } catch (error) {
      if (!timeout.aborted) throw error;
      throw new FleetError("unavailable", `${registry} does not answer in time`);
    }
  }

  /** Follows redirects itself, to check each address that the registry has chosen. */
  async #fetch(
    access: Access,
    url: URL,
    init: OutsideRequest & { readonly signal: AbortSignal },
  ): Promise<Response> {
    const { home } = access;
    const headers = new Headers(init.headers);
    const fails = (how: string) => new FleetError("unavailable", `${home.host} ${how}`);
    const resolve = ({ hostname }: URL) => abortable(this.#resolve(hostname), init.signal);
    for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
      // `fetch` would also read a `file:` URL.
      if (!/^https?:$/.test(url.protocol)) throw fails("points to an address without HTTP");
      if (url.origin !== home.origin) {
        const [own, target] = await Promise.all([resolve(home), resolve(url)]);
        if (isOffLimits(own, target, url.port)) {
          throw fails(`points to ${url.host}, a local address that fleet does not ask for it`);
        }
      }
      const response = await fetchAsEngine(url, { ...init, headers }, access);
      const location = REDIRECTS.includes(response.status) && response.headers.get("location");
      if (!location) return response;
      await response.body?.cancel();
      const next = new URL(location, url);
      if (next.origin !== url.origin) headers.delete("authorization");
      url = next;
    }
    throw fails("redirects too often");
  }

  async #get(
    repository: Repository,
    path: string,
    signal: AbortSignal,
    method = "GET",
  ): Promise<Response> {
    const { registry, name, isInsecure } = repository;
    const host = registry === HUB ? HUB_HOST : registry;
    const key = `${registry}/${name}`;
    const login = JSON.stringify(repository.login ?? null);
    const folder = `${this.#certsFolder}/${registry}`;
    let failure: unknown;
    for (const access of await waysToConnect(host, folder, isInsecure)) {
      const send: Send = (url, init) =>
        withinLimit(
          registry,
          () => this.#fetch(access, new URL(url), { ...init, signal }),
          { clock: this.#clock, signal },
        );
      const ask = (authorization: string | undefined) =>
        send(`${access.home.origin}/v2/${name}/${path}`, {
          method,
          headers: { accept: ACCEPT, ...(authorization ? { authorization } : {}) },
        });
      try {
        const known = this.#authorization.get(key);
        let response = await ask(known?.login === login ? known.header : undefined);
        if (response.status === 401) {
          await response.body?.cancel();
          const challenge = response.headers.get("www-authenticate") ?? "";
          const authorization = await authorize(challenge, repository, send);
          if (this.#authorization.size >= MAX_AUTHORIZATIONS) this.#authorization.clear();
          this.#authorization.set(key, { login, header: authorization });
          response = await ask(authorization);
        }
        if (response.ok) return response;
        await response.body?.cancel();
        const { status } = response;
        const kind = status === 404
          ? "not-found"
          : [401, 403].includes(status)
          ? "unauthorized"
          : "unavailable";
        throw new FleetError(kind, `${registry} answers with status ${status}`);
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof FleetError) throw error;
        failure = error;
      }
    }
    throw new FleetError("unavailable", withCause(`${registry} cannot be reached`, failure));
  }
}

const digestOf = (bytes: Uint8Array): string =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

/**
 * Returns the `Authorization` header that a registry's challenge asks for (RFC 7235): the login
 * itself, or a token that the registry issues. Tokens for public images need no login.
 */
async function authorize(
  challenge: string,
  { registry, name, login }: Repository,
  send: Send,
): Promise<string> {
  const basic = login &&
    `Basic ${new TextEncoder().encode(`${login.username}:${login.password}`).toBase64()}`;
  if (/^basic/i.test(challenge)) {
    if (basic) return basic;
    throw new FleetError("unauthorized", `${registry} wants a login`);
  }
  const values = new Map(
    [...challenge.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, value]) => [key!, value!]),
  );
  const realm = values.get("realm");
  if (!realm || !/^https?:/.test(realm)) {
    throw new FleetError("unavailable", `${registry} does not say how to log in`);
  }
  const url = new URL(realm);
  url.searchParams.set("service", values.get("service") ?? "");
  url.searchParams.set("scope", `repository:${name}:pull`);
  const response = await send(url, basic ? { headers: { authorization: basic } } : {});
  if (!response.ok) {
    await response.body?.cancel();
    const { status } = response;
    if (status >= 500) {
      throw new FleetError(
        "unavailable",
        `the token server of ${registry} fails with status ${status}`,
      );
    }
    throw new FleetError("unauthorized", `${registry} refuses the login (${status})`);
  }
  return `Bearer ${tokenIn(await bodyOf(registry, response, MAX_TOKEN_BYTES))}`;
}

/** @throws FleetError unavailable */
async function bodyOf(registry: string, { body }: Response, maxBytes: number): Promise<Uint8Array> {
  const pieces: Uint8Array<ArrayBuffer>[] = [];
  let size = 0;
  for await (const piece of body ?? []) {
    if ((size += piece.length) > maxBytes) {
      throw new FleetError("unavailable", `${registry} sends too long an answer`);
    }
    pieces.push(piece);
  }
  return await new Blob(pieces).bytes();
}

type Send = (url: string | URL, init: OutsideRequest) => Promise<Response>;
