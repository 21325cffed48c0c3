// SPDX-License-Identifier: Apache-2.0
/** The troubles of the server and its cluster. All components that use them share one request. */
import type { TroublesDocument } from "../../../features/troubles/schemas.ts";
import { apiPath, CLUSTER } from "../data/client.ts";
import { type Loaded, useDocument } from "../data/documents.ts";

export type { Trouble, TroublesDocument } from "../../../features/troubles/schemas.ts";

export const TROUBLES = apiPath(["troubles"], CLUSTER);
const EVERY_MS = 3000;

export const useTroubles = (): Loaded<TroublesDocument> => useDocument(TROUBLES, EVERY_MS);
