// SPDX-License-Identifier: Apache-2.0
/** Lists the schemas (shapes) of the API's common documents by their names in OpenAPI. */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { databaseChangeShape, databaseShape } from "../../state/documents/schema-databases.ts";
import { busiestShape, trafficShape } from "../../state/documents/schema-traffic.ts";
import { zoneShape } from "../../state/documents/schema-zone.ts";
import {
  anycastOrderShape,
  auditShape,
  callerShape,
  challengeShape,
  conditionShape,
  endpointShape,
  explainShape,
  forcedResultShape,
  forcedShape,
  historyShape,
  policyShape,
  popShape,
  recordSetShape,
  selectShape,
  statusShape,
  steeredNameShape,
  transitionShape,
  upgradeShape,
  zoneVersionShape,
} from "../../state/documents/schemas.ts";
import {
  clusterShape,
  filePartShape,
  previewShape,
  promotionShape,
  revisionShape,
  rolloutShape,
} from "../../state/revision/schemas.ts";
import { destinationShape, latencyShape } from "../../steering/planning/report-shapes.ts";
import type { Problem, ProblemCode } from "./problem.ts";

const text = z.string();

/** Not an enumeration, because a later release may send other codes. */
const problemCode = (text as z.ZodType<ProblemCode>)
  .optional()
  .describe("Identifies the refusal for programs, such as `no-cluster`. Most refusals have none.");

export const problemShape: z.ZodType<Problem> = deferLooseObject(() => ({
  type: z.literal("about:blank"),
  title: text,
  status: z.int().nonnegative(),
  detail: text,
  code: problemCode,
  reasons: z.array(text).optional(),
  errors: z
    .array(
      z.looseObject({
        field: text,
        detail: text,
        code: problemCode,
        line: z.int().positive().optional().describe("Line of the zone file that has the error."),
      }),
    )
    .optional()
    .describe("Parameters that are not valid."),
  tags: z
    .array(text)
    .optional()
    .describe("The new tags of a change of records with `ifTag` that is saved but not served yet."),
  signInUrl: text
    .optional()
    .describe("With status 401: the URL at which a browser signs in, if sign-in is configured."),
}));

/** Shapes by the names that OpenAPI gives them. */
export const shapes = {
  AnycastOrder: anycastOrderShape,
  AuditEntry: auditShape,
  Busiest: busiestShape,
  Caller: callerShape,
  Challenge: challengeShape,
  Condition: conditionShape,
  Database: databaseShape,
  DatabaseChange: databaseChangeShape,
  Destination: destinationShape,
  Endpoint: endpointShape,
  Explanation: explainShape,
  FilePart: filePartShape,
  Fleet: clusterShape,
  ForcedResult: forcedResultShape,
  ForcedState: forcedShape,
  HistoryPoint: historyShape,
  Latency: latencyShape,
  Policy: policyShape,
  Pop: popShape,
  Problem: problemShape,
  PromotionPreview: promotionShape,
  RecordSet: recordSetShape,
  Revision: revisionShape,
  RevisionPreview: previewShape,
  Rollout: rolloutShape,
  Selection: selectShape,
  Status: statusShape,
  SteeredName: steeredNameShape,
  Traffic: trafficShape,
  Transition: transitionShape,
  Upgrade: upgradeShape,
  Zone: zoneShape,
  ZoneVersion: zoneVersionShape,
} as const;

export type ShapeName = keyof typeof shapes;
