// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas that validate an estimate of demand from a file or from another server
 * (src/steering/rules/learned.ts).
 */
import * as z from "zod";
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import { doubtCauses } from "../rules/demand.ts";

export function learnedBalanceSchema() {
  const id = z.string();
  const amount = z.number().nonnegative();
  const shares = z.array(z.object({ group: z.int().nonnegative(), part: amount.max(1.001) }));
  const row = z.object({
    policy: id,
    region: id,
    asked: amount,
    ahead: amount.optional(),
    clients: amount.optional(),
    shares,
    settling: shares.optional(),
    present: shares.optional(),
  });
  const cause = z.enum(doubtCauses).nullable();
  const site = z.object({
    pool: id,
    pop: id,
    trim: z.number().min(-1).max(1),
    lead: amount.optional(),
    trust: z.object({ cost: amount, againstMs: amount, cause, estimate: amount }).optional(),
    capacity: amount.optional(),
  });
  return z.object({ sites: z.array(site), rows: z.array(row) });
}

export function sharedEstimateSchema() {
  return z.object({
    server: z.string(),
    servers: z.int().positive(),
    balance: learnedBalanceSchema(),
    relief: z.array(z.tuple([z.string(), z.int().min(1).max(RAMP_STEPS)])),
  });
}
