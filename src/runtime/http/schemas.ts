// SPDX-License-Identifier: Apache-2.0
/** The documents by their names in OpenAPI, and their readers for the command line. */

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
import { completeEndpoints, completeStatus } from "./older-reply.ts";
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

function reader<T>(shape: z.ZodType<T>): (value: unknown) => T | null {
  return (value) => {
    const read = shape.safeParse(value);
    return read.success ? read.data : null;
  };
}

/** Readers of what the server sends, for a client: the document, or null if it has not the shape. */
export const readers = {
  status: (value: unknown) => reader(statusShape)(completeStatus(value)),
  zones: reader(z.array(zoneShape)),
  endpoints: (value: unknown) => reader(z.array(endpointShape))(completeEndpoints(value)),
  pops: reader(z.array(popShape)),
  history: reader(z.array(historyShape)),
  busiest: reader(busiestShape),
  transitions: reader(z.array(transitionShape)),
  audit: reader(z.array(auditShape)),
  challenge: reader(challengeShape),
  challenges: reader(z.array(challengeShape)),
  explain: reader(explainShape),
  select: reader(selectShape),
  condition: reader(conditionShape),
  databases: reader(z.array(databaseShape)),
  databaseChange: reader(databaseChangeShape),
  forced: reader(forcedResultShape),
  upgrade: reader(upgradeShape),
  fleet: reader(clusterShape),
  revision: reader(revisionShape),
  rollout: reader(rolloutShape),
  revisions: reader(z.array(revisionShape)),
  filePart: reader(filePartShape),
  preview: reader(previewShape),
} as const;
