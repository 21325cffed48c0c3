// SPDX-License-Identifier: Apache-2.0
/** A hook for a zone's status, which all parts of its page share. */
import { apiCall } from "../../../base/common/api.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { type Loaded, useDocument } from "./documents.ts";

/** Polls the status of a zone. Its steered names are left out, because there may be a million. */
export function useZone(zone: string, everyMs?: number): Loaded<ZoneStatus> {
  return useDocument(apiCall("getZone", { params: { zone }, query: { steeredMax: 0 } }), everyMs);
}
