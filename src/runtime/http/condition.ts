// SPDX-License-Identifier: Apache-2.0
/**
 * Handles conditional API requests with ETag and If-Match (RFC 9110 §8.8.3, §13.1.1). If two
 * clients change the same version of a resource, the second one gets an error and must read it
 * again.
 *
 * Invariant
 *   C1  Between the comparison and the end of a change, no other conditional request changes the
 *       same resource. Requests without a condition do not wait.
 */
import { hash } from "node:crypto";
import { fieldReply, problemReply, type Reply } from "./problem.ts";
import type { RouteRequest, RouteRow } from "./route.ts";
import { createTurns } from "./turns.ts";
import type { ControlView } from "./view.ts";

const runExclusively = createTurns();
type TagOf = Exclude<RouteRow["tagOf"], "own" | undefined>;

/** The ETag of a document that is small and changes as a whole. */
export function digestTag(document: unknown): string {
  return `"${hash("sha256", JSON.stringify(document)).slice(0, 16)}"`;
}

/** Runs the handler of a route, after checking If-Match and If-None-Match. */
export function handleConditionalRequest(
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

  const isUnconditional =
    tagOf === undefined && (method === "GET" || request.ifMatch === undefined);
  if (tagOf === "own" || isUnconditional) return row.handle(view, request);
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
    const needsTag = reply.status < 300 && (method === "GET" || ifMatch !== undefined);
    const tag = needsTag ? tagOf?.(view, request) : null;
    return tag ? { ...reply, headers: { etag: tag, ...reply.headers } } : reply;
  };

  if (method === "GET" || ifMatch === undefined || ifMatch.trim() === "*") return handle();
  const expectedTags = parseEntityTags(ifMatch);
  if (expectedTags === null) {
    return fieldReply("If-Match", 'If-Match must be an ETag, such as "7", or *.');
  }
  if (tagOf === undefined)
    return problemReply(412, "This path has no ETag, so it does not support If-Match.");

  // The last segment of the path names the action, so the rest identifies the resource.
  const resource = `${path.slice(0, path.lastIndexOf("/"))} ${JSON.stringify(params)}`;
  return runExclusively(resource, async () => {
    const tag = tagOf(view, request);
    if (tag !== null && expectedTags.includes(tag)) return handle();
    const currentState = tag === null ? "it does not exist" : `its ETag is ${tag}`;
    return problemReply(412, `The resource has changed since you read it: ${currentState} now.`);
  });
}

/**
 * Returns null unless the header is a list of ETags. Weak ETags are returned too, but match
 * nothing.
 */
export function parseEntityTags(ifMatch: string): readonly string[] | null {
  const tags = ifMatch.match(/(?:W\/)?"[^"]*"/g) ?? [];
  return tags.length > 0 && /^[\s,]*$/.test(ifMatch.replaceAll(/(?:W\/)?"[^"]*"/g, ""))
    ? tags
    : null;
}
