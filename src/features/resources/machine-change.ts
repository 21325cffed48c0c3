// SPDX-License-Identifier: Apache-2.0
/**
 * Adds, replaces or removes a machine, which is one address in possibly many pools. It commits the
 * resource changes that machine-plan.ts computes as a single change.
 */

import { attempts } from "../../base/system/attempts.ts";
import type { Resources } from "../../reconciler/resources/service.ts";
import type { ChangeOptions } from "../../reconciler/resources/types.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { openGazetteer } from "./gazetteer.ts";
import type { Addition, MachineResult, Replacement } from "./machine-documents.ts";
import { type PlanContext, planAddition, planRemoval, planReplacement } from "./machine-plan.ts";
import { buildResourceResult, findChange, refusalReply, resourcesUnknownReply } from "./replies.ts";

export type MachineTask =
  | { readonly add: Addition }
  | { readonly replace: string; readonly by: Replacement }
  | { readonly remove: string };

/**
 * A concurrent request may take the same id, or change an old endpoint. The change is then planned
 * again.
 */
const TRIES_MAX = 20;

export async function changeMachine(
  resources: Resources,
  task: MachineTask,
  { dryRun, ...options }: ChangeOptions & { readonly dryRun: boolean },
): Promise<Reply> {
  const gazetteer = await openGazetteer();
  for await (const _ of attempts({ count: TRIES_MAX })) {
    resources.store.poll();
    const served = resources.served();
    if (served === null) return resourcesUnknownReply();

    const { isForced, findEndpointsAt } = resources;
    const plan = planTask({ served, gazetteer, isForced, findEndpointsAt }, task);
    if ("refusal" in plan) return refusalReply(plan);

    const method = dryRun ? resources.dryRun : resources.change;
    const outcome = await method(plan.changes, { ...options, prunes: !("add" in task) });
    if ("refusal" in outcome && outcome.refusal.status === 412) continue;
    if ("refusal" in outcome) return refusalReply(outcome);

    const result = buildResourceResult(outcome);
    if ("status" in result) return result;
    return jsonReply({
      ...result,
      warnings: [...result.warnings, ...plan.warnings],
      addresses: plan.addresses,
      ...(!dryRun && findChange(resources.store.reader, plan.changes[0]!)),
    } satisfies MachineResult);
  }
  return problemReply(503, "Too many concurrent changes: try again.");
}

function planTask(context: PlanContext, task: MachineTask) {
  if ("add" in task) return planAddition(context, task.add);
  if ("remove" in task) return planRemoval(context, task.remove);
  return planReplacement(context, task.replace, task.by);
}
