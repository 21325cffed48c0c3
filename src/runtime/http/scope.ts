// SPDX-License-Identifier: Apache-2.0
/**
 * Helps routes that report query counts either of this server or of its whole cluster, chosen by
 * the parameter `scope`.
 */
import * as z from "zod";
import { type Coverage, scopeField } from "../../state/documents/survey.ts";
import type { Reply } from "./problem.ts";

export const scopeQuery = z.strictObject({ scope: scopeField });

/** For the description of a reply that has no field `coverage`. */
export const MISSING_DOC =
  "With `scope=cluster`, the header X-Missing-Servers has the number of servers that are not counted.";

export function withCoverage(reply: Reply, coverage: Coverage | undefined): Reply {
  if (coverage === undefined) return reply;
  const headers = { ...reply.headers, "x-missing-servers": String(coverage.missingCount) };
  return { ...reply, headers };
}
