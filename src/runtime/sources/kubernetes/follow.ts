// SPDX-License-Identifier: Apache-2.0
/**
 * Follows the objects of one kind in Kubernetes: lists them in pages, then watches for changes.
 *
 * Invariants
 *   K1  A list is reported only when all its pages have arrived.
 *   K2  A watch that ends or is cut goes on from the last version, which bookmarks keep recent. An
 *       expired version (410) is no failure, and leads to a new list.
 *   K3  Every failure also leads to a new list. The server may have been restored from a backup,
 *       and would wait silently for a version that it has not reached.
 *   K4  Each watch asks the server to end it after `intervalMs`. One that lasts longer is treated
 *       as dead.
 */
import type { IncomingMessage } from "node:http";
import * as z from "zod";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { exchange, quoted, readJson, readRefusal } from "../http.ts";
import { RefusalError, repeat } from "../repeat.ts";
import { listOf, mapping, parseJson, requireShape } from "../shapes.ts";
import type { AccessKeeper } from "./access.ts";

const PAGE_SIZE = 250;
/** The most objects of one list. Kubernetes supports 150,000 Pods. */
const OBJECTS_MAX = 200_000;
const PAGES_MAX = 2000;
/** In characters. An object has at most 1.5 MiB in etcd, and more as JSON. */
const EVENT_SIZE_MAX = 8 * 1024 * 1024;
/** The least time from the start of one watch to the next. */
const GAP_MS = 250;
/** This many watches in a row that end early without an event count as a failure. */
const EMPTY_WATCHES_MAX = 3;

export const metadataFields = z.object({
  name: z.string(),
  namespace: z.string().default(""),
  deletionTimestamp: z.string().nullish(),
  labels: mapping,
  annotations: mapping,
});

export interface ApiObject {
  readonly metadata: z.infer<typeof metadataFields>;
}

/** Which objects are followed, and what is kept of each. */
export interface Collection<T extends ApiObject, Kept> {
  /** As RBAC names them: `endpointslices`, and `discovery.k8s.io` or "". */
  readonly resource: string;
  readonly group: string;
  readonly hasNamespace: boolean;
  /** Defaults to the namespace of the lookup. */
  readonly namespace?: string;
  readonly selectors: { readonly labelSelector?: string; readonly fieldSelector?: string };
  readonly onlyMetadata?: true;
  readonly fields: z.ZodType<T>;
  /** Extracts what is needed of an object; null ignores it. */
  keep(object: T): Kept | null;
}

/** Receives the objects, by `namespace/name`. */
export interface Follower<Kept> {
  onList(objects: ReadonlyMap<string, Kept>): void;
  onChange(key: string, object: Kept | null): void;
  /**
   * Reports a failure, or null when a watch has begun. `isForbidden` means that a permission is
   * missing.
   */
  onProblem(reason: string | null, isForbidden?: boolean): void;
}

export interface Cluster {
  readonly lookup: Pick<KubernetesLookup, "namespace" | "intervalMs" | "timeoutMs">;
  readonly access: AccessKeeper;
  readonly signal: AbortSignal;
}

class ForbiddenError extends Error {}

class ExpiredError extends Error {}

const pageFields = z.object({
  metadata: z.object({ resourceVersion: z.string().min(1), continue: z.string().nullish() }),
});
const eventFields = z.object({
  type: z.enum(["ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"]),
  object: z.unknown(),
});
const versionFields = z.object({ metadata: z.object({ resourceVersion: z.string().min(1) }) });
const statusFields = z.object({ code: z.number().optional(), message: z.string().default("") });

const objectKey = ({ metadata }: ApiObject): string => `${metadata.namespace}/${metadata.name}`;

export function followCollection<T extends ApiObject, Kept>(
  cluster: Cluster,
  collection: Collection<T, Kept>,
  follower: Follower<Kept>,
): void {
  // The resource version from which the next watch continues; "" if a new list is needed.
  let version = "";
  // Watches in a row that brought no event and ended early. Each counts from its start, until an
  // event or a long life resets the number.
  let emptyWatches = 0;

  const onEvent = (line: string): void => {
    const { type, object } = requireShape(eventFields, parseJson(line));
    if (type === "ERROR") {
      const { code, message } = requireShape(statusFields, object);
      if (code === 410) throw new ExpiredError();
      throw new Error(`Kubernetes has ended the watch: ${quoted(message)}`);
    }

    if (type !== "BOOKMARK") {
      const changed = requireShape(collection.fields, object);
      follower.onChange(objectKey(changed), type === "DELETED" ? null : collection.keep(changed));
    }

    version = requireShape(versionFields, object).metadata.resourceVersion;
    // After too many empty watches, only an event clears the problem, not the mere start of a
    // watch.
    if (emptyWatches >= EMPTY_WATCHES_MAX) follower.onProblem(null);
    emptyWatches = 0;
  };

  const onBegin = (): void => {
    if (emptyWatches < EMPTY_WATCHES_MAX) follower.onProblem(null);
  };

  // One round of `repeat`: a list if needed, and then one watch. Returns the pause before the next.
  const step = async (): Promise<number> => {
    const startMs = performance.now();
    emptyWatches += 1;
    try {
      if (version === "") {
        const list = await listAll(cluster, collection);
        follower.onList(list.objects);
        version = list.version;
      }
      await watch(cluster, collection, version, onBegin, onEvent);
      if (performance.now() - startMs > cluster.lookup.intervalMs / 2) emptyWatches = 0;
    } catch (error) {
      if (!(error instanceof ExpiredError)) {
        // A failed attempt does not count as an empty watch.
        emptyWatches = Math.max(0, emptyWatches - 1);
        throw error;
      }
      version = "";
    }

    if (emptyWatches < EMPTY_WATCHES_MAX) return GAP_MS;
    throw new Error(
      `each watch of ${collection.resource} ends at once: check for a proxy that closes long requests to the Kubernetes API`,
    );
  };

  const fail = (reason: string, error: unknown): void => {
    version = "";
    follower.onProblem(reason, error instanceof ForbiddenError);
  };
  void repeat(step, fail, cluster.signal);
}

async function listAll<T extends ApiObject, Kept>(
  cluster: Cluster,
  collection: Collection<T, Kept>,
) {
  const fields = pageFields.extend({ items: listOf(collection.fields) });
  const objects = new Map<string, Kept>();
  let continueToken = "";

  for (let pages = 0; pages < PAGES_MAX && objects.size <= OBJECTS_MAX; pages += 1) {
    const query = { limit: String(PAGE_SIZE), continue: continueToken };
    const page = await requestCollection(cluster, collection, "list", query, readJson);
    const { metadata, items } = requireShape(fields, page);
    // Any Kubernetes object has `metadata`, and must not be mistaken for an empty list.
    if (!Object.hasOwn(page as object, "items")) throw new Error("the reply is not a list");
    for (const item of items) {
      const kept = collection.keep(item);
      if (kept !== null) objects.set(objectKey(item), kept);
    }
    continueToken = metadata.continue ?? "";
    if (continueToken === "") return { objects, version: metadata.resourceVersion };
  }
  throw new Error(`the list of ${collection.resource} is too long`);
}

function watch(
  cluster: Cluster,
  collection: Collection<ApiObject, unknown>,
  resourceVersion: string,
  onBegin: () => void,
  onEvent: (line: string) => void,
): Promise<void> {
  const timeoutSeconds = String(Math.ceil(cluster.lookup.intervalMs / 1000));
  const query = { watch: "true", allowWatchBookmarks: "true", resourceVersion, timeoutSeconds };
  return requestCollection(cluster, collection, "watch", query, async (response) => {
    onBegin();
    let partialLine = "";
    try {
      for await (const piece of response.setEncoding("utf8") as AsyncIterable<string>) {
        const lines = piece.split("\n");
        lines[0] = partialLine + lines[0];
        partialLine = lines.pop()!;
        if (partialLine.length > EVENT_SIZE_MAX) {
          throw new Error(`an event has more than ${EVENT_SIZE_MAX} bytes`);
        }
        for (const line of lines) if (line.trim() !== "") onEvent(line);
      }
    } catch (error) {
      // Load balancers routinely cut connections, so the watch simply continues (K2).
      if ((error as NodeJS.ErrnoException).code !== "ECONNRESET") throw error;
    }
  });
}

/** Sends a list or watch request, and passes a successful response to `read`. */
async function requestCollection<R>(
  { lookup, access, signal }: Cluster,
  collection: Collection<ApiObject, unknown>,
  verb: "list" | "watch",
  query: Readonly<Record<string, string>>,
  read: (response: IncomingMessage) => Promise<R>,
): Promise<R> {
  const { server, token, tls, namespace: defaultNamespace } = await access.get();
  const namespace = collection.hasNamespace
    ? collection.namespace || lookup.namespace || defaultNamespace
    : "*";
  const url = buildCollectionUrl(server, collection, namespace, query);

  const headers = buildHeaders(collection, verb, token);
  const timeoutMs = lookup.timeoutMs + (verb === "watch" ? lookup.intervalMs : 0);

  return exchange({ url, headers, ...tls, timeoutMs, signal }, async (response) => {
    const { statusCode } = response;
    if (statusCode === 200) return read(response);
    if (statusCode === 410) throw new ExpiredError();

    const permission = describePermission(collection, verb, namespace);
    if (statusCode === 401) {
      access.forget();
      throw new Error(
        `Kubernetes does not accept the credentials (401), which need permission to ${permission}`,
      );
    }

    const message = readStatusMessage(await readRefusal(response));
    throw createRefusalError(response, message, permission);
  });
}

function buildHeaders(
  { onlyMetadata }: Collection<ApiObject, unknown>,
  verb: "list" | "watch",
  token: string,
) {
  const kind = `PartialObjectMetadata${verb === "list" ? "List" : ""}`;
  return {
    ...(token !== "" && { authorization: `Bearer ${token}` }),
    ...(onlyMetadata && {
      accept: `application/json;as=${kind};g=meta.k8s.io;v=v1,application/json`,
    }),
  };
}

/** Names the permission that a request needs, such as "list pods in the namespace web". */
function describePermission(
  { resource, group }: Collection<ApiObject, unknown>,
  verb: "list" | "watch",
  namespace: string,
): string {
  const where = namespace === "*" ? "in the whole cluster" : `in the namespace ${namespace}`;
  return `${verb} ${resource}${group === "" ? "" : `.${group}`} ${where}`;
}

function createRefusalError(
  { statusCode, headers }: IncomingMessage,
  message: string,
  permission: string,
): Error {
  if (statusCode === 403) {
    const user = quoted(/User "([^"]+)"/.exec(message)?.[1] ?? "the user");
    return new ForbiddenError(
      `Kubernetes refuses (403): ${user} needs permission to ${permission}`,
    );
  }

  const detail = message === "" ? "" : `: ${quoted(message)}`;
  const text = `Kubernetes answered with status ${statusCode} when asked to ${permission}${detail}`;
  return new RefusalError(text, headers["retry-after"]);
}

/** A `namespace` of "*" addresses the whole cluster. */
function buildCollectionUrl(
  server: string,
  { resource, group, selectors }: Collection<ApiObject, unknown>,
  namespace: string,
  query: Readonly<Record<string, string>>,
): URL {
  const url = new URL(server);
  const api = group === "" ? "api/v1" : `apis/${group}/v1`;
  const scope = namespace === "*" ? "" : `namespaces/${encodeURIComponent(namespace)}/`;
  url.pathname = `${url.pathname.replace(/\/$/, "")}/${api}/${scope}${resource}`;

  for (const [name, value] of Object.entries({ ...selectors, ...query })) {
    if (value !== "") url.searchParams.set(name, value);
  }
  return url;
}

function readStatusMessage(body: string): string {
  try {
    return requireShape(statusFields, parseJson(body)).message;
  } catch {
    return "";
  }
}
