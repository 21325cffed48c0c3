// SPDX-License-Identifier: Apache-2.0
/** The schema of the resolvers of forwarded zones. */
import * as z from "zod";
import type { UpstreamStatus } from "../control/upstreams.ts";

export const upstreamShape: z.ZodType<UpstreamStatus> = z.looseObject({
  upstream: z.string().describe("Address and port."),
  state: z
    .enum(["closed", "open", "half-open"])
    .describe(
      "closed: it is asked. open: it has failed and is left alone. half-open: it is tried.",
    ),
  answered: z.int().nonnegative(),
  failed: z.int().nonnegative(),
  error: z.string().nullable().describe("Reason of the last failure."),
});
