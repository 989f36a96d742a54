import { type ApiClient, ApiError, type Query } from "@/src/client/client.ts";

/** Maximum number of attempts per update. */
const MAX_ATTEMPTS = 5;

/** A service, a node or the cluster, as the API returns it. */
interface Versioned {
  readonly Version: { readonly Index: number };
  readonly Spec: unknown;
}

export interface UpdateRequest {
  readonly body: unknown;
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Updates the object at `path`. `read` is the copy of the object that the new spec is based on. The
 * managers also write to objects, for example to set the status, and this makes the version in
 * `read` stale. After a version conflict, the update is therefore retried with the latest version,
 * provided the stored spec has not changed.
 * @throws ApiError "update out of sequence" if another client has changed the spec
 */
export async function postUpdate<T>(
  client: ApiClient,
  { path, read }: { readonly path: string; readonly read: Versioned },
  request: UpdateRequest,
): Promise<T> {
  let version = read.Version.Index;
  for (let attempt = 1;; attempt++) {
    try {
      const query = { version, ...request.query };
      return await client.post<T>(`${path}/update`, { ...request, query });
    } catch (error) {
      if (!isOutOfSequence(error) || attempt === MAX_ATTEMPTS) throw error;
      const newest = await client.get<Versioned>(path);
      if (JSON.stringify(newest.Spec) !== JSON.stringify(read.Spec)) throw error;
      version = newest.Version.Index;
    }
  }
}

function isOutOfSequence(error: unknown): boolean {
  return error instanceof ApiError && error.message.includes("update out of sequence");
}
