// SPDX-License-Identifier: Apache-2.0
/** API paths of a zone, and a hook for the zone's status, which all parts of its page share. */
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { apiPath, type Query } from "./client.ts";
import { type Loaded, useDocument } from "./documents.ts";

/** A path below a zone. Browsers remove a dot from a path, so the root is written as `@`. */
export function zonePath(zone: string, parts: readonly string[] = [], query: Query = {}): string {
  return apiPath(["zones", zone === "." ? "@" : zone, ...parts], query);
}

/** Polls the status of a zone. Its steered names are left out, because there may be a million. */
export function useZone(zone: string, everyMs?: number): Loaded<ZoneStatus> {
  return useDocument<ZoneStatus>(zonePath(zone, [], { steeredMax: 0 }), everyMs);
}
