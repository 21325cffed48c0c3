// SPDX-License-Identifier: Apache-2.0
/**
 * A hook that polls the troubles, the problems that the server and its cluster have detected. All
 * components that use it share one request.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { TroublesDocument } from "../../../features/troubles/schemas.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { type Loaded, useDocument } from "../data/documents.ts";

export type { Trouble, TroublesDocument } from "../../../features/troubles/schemas.ts";

export const TROUBLES_CALL = apiCall("getTroubles", { query: CLUSTER_SCOPE });
const POLL_INTERVAL_MS = 3000;

export const useTroubles = (): Loaded<TroublesDocument> =>
  useDocument(TROUBLES_CALL, POLL_INTERVAL_MS);
