// SPDX-License-Identifier: Apache-2.0
/** What a pool can answer with, without a pass over its thousands of endpoints for each policy. */
import { remembered } from "../../base/common/remembered.ts";
import type { Endpoint, Pool } from "./types.ts";

/** The first endpoint of each kind, in their order. Endpoints of one kind have the same types of answers. */
export const sampleEndpoints = remembered(({ endpoints }: Pool): readonly Endpoint[] => {
  const kinds = Map.groupBy(endpoints, ({ v4, v6, host, target, records }) => {
    const types = records?.map(({ type }) => type);
    return `${v4 === null} ${v6 === null} ${host === undefined} ${target === null} ${types}`;
  });
  return Array.from(kinds.values(), ([first]) => first!);
});
