// SPDX-License-Identifier: Apache-2.0
/**
 * ETag and If-Match (RFC 9110 §8.8.3, §13.1.1): if two clients change the same version, the second
 * one gets an error and must read again.
 *
 * Invariant
 *   C1  Between the comparison and the end of a change, no other conditional request changes the
 *       same resource. Requests without a condition do not wait.
 */
import { createHash } from "node:crypto";
import { fieldReply, problemReply, type Reply } from "./problem.ts";
import type { RouteRequest, RouteRow } from "./route.ts";
import { createTurns } from "./turns.ts";
import type { ControlView } from "./view.ts";

const inTurn = createTurns();
type TagOf = Exclude<RouteRow["tagOf"], "own" | undefined>;

/** The ETag of a document that is small and changes as a whole. */
export function digestTag(document: unknown): string {
  const hash = createHash("sha256").update(JSON.stringify(document));
  return `"${hash.digest("hex").slice(0, 16)}"`;
}

export function handleIf(
  row: RouteRow,
  view: ControlView,
  request: RouteRequest,
): Reply | Promise<Reply> {
  const { tagOf, method } = row;
  if (method !== "GET" && request.ifNoneMatch !== undefined) {
    if (!row.canCreateOnly) return problemReply(412, "This path does not support If-None-Match.");
    if (request.ifNoneMatch.trim() !== "*") {
      return fieldReply("If-None-Match", "If-None-Match must be *.");
    }
  }
  const isPlain = tagOf === undefined && (method === "GET" || request.ifMatch === undefined);
  if (tagOf === "own" || isPlain) return row.handle(view, request);
  return handleTagged({ ...row, tagOf }, view, request);
}

async function handleTagged(
  { tagOf, ...row }: RouteRow & { readonly tagOf: TagOf | undefined },
  view: ControlView,
  request: RouteRequest,
): Promise<Reply> {
  const { method, path } = row;
  const { ifMatch, params } = request;
  const handle = async (): Promise<Reply> => {
    const reply = await row.handle(view, request);
    // A change without a condition needs no ETag in its reply.
    const isWanted = reply.status < 300 && (method === "GET" || ifMatch !== undefined);
    const tag = isWanted ? tagOf?.(view, request) : null;
    return tag ? { ...reply, headers: { etag: tag, ...reply.headers } } : reply;
  };
  if (method === "GET" || ifMatch === undefined || ifMatch.trim() === "*") return handle();
  const wanted = tagsIn(ifMatch);
  if (wanted === null) {
    return fieldReply("If-Match", 'If-Match must be an ETag, such as "7", or *.');
  }
  if (tagOf === undefined)
    return problemReply(412, "This path has no ETag, so it does not support If-Match.");
  // What is done to a thing has the last part of its path.
  const thing = `${path.slice(0, path.lastIndexOf("/"))} ${JSON.stringify(params)}`;
  return inTurn(thing, async () => {
    const tag = tagOf(view, request);
    if (tag !== null && wanted.includes(tag)) return handle();
    const now = tag === null ? "it does not exist" : `its ETag is ${tag}`;
    return problemReply(412, `The resource has changed since you read it: ${now} now.`);
  });
}

/** Null for anything else than a list of ETags. A weak one is among them and matches nothing. */
export function tagsIn(ifMatch: string): readonly string[] | null {
  const tags = ifMatch.match(/(?:W\/)?"[^"]*"/g) ?? [];
  return tags.length > 0 && /^[\s,]*$/.test(ifMatch.replaceAll(/(?:W\/)?"[^"]*"/g, ""))
    ? tags
    : null;
}
