// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of the API's documents about steering resources, such as pools and policies, and
 * about the result of changing them.
 */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { resourceKinds } from "../../steering/resource/overlay/keys.ts";
import { databaseChangeShape } from "./schema-databases.ts";
import { impactShape } from "./schema-impact.ts";

const text = z.string();

/**
 * A field that holds a resource as azimuth.yaml writes it. Over gRPC it is JSON text
 * (src/app/api/grpc/proto.ts).
 */
export const writtenField = (doc: string) =>
  z.unknown().meta({ description: `${doc} Over gRPC: JSON text.`, "x-json": true });

export const kindField = z.enum(resourceKinds).describe("Kind of the resource.");
export const ID_DOC =
  "Such as `edge`, the endpoint `edge/fra1`, or the steered name `www.example.org`.";

export const resourceShape = deferLooseObject(() => ({
  kind: text.describe(`One of ${resourceKinds.join(", ")}.`),
  id: text.describe(ID_DOC),
  zone: text.optional().describe("Zone of a steered name."),
  source: z
    .enum(["file", "api", "held"])
    .describe(
      "`held`: an edit of the files removed or changed it, but the earlier version is kept because a change by API depends on it.",
    ),
  etag: text,
  value: writtenField("As in azimuth.yaml; null if it is deleted."),
  problem: text.optional().describe("The reason why its change by API is not served."),
}));

const caseShape = databaseChangeShape.shape.cases.element.extend({
  policyBefore: text.describe("`(none)` stands for a name that is not steered."),
});

const triedProbeShape = deferLooseObject(() => ({
  endpoint: text,
  probe: text.describe("Id of the probe. If several probes are identical, the id of one of them."),
  address: text.describe("The probed address and port."),
  outcome: z.enum(["passed", "failed", "untried"]),
  reason: text,
}));

export const resultShape = deferLooseObject(() => ({
  dryRun: z.boolean(),
  resources: z.array(resourceShape).describe("The changed resources afterwards."),
  warnings: z.array(text),
  absent: z
    .array(text)
    .describe("Servers and followers that are unreachable or late. They get the change later."),
  late: z.array(text).optional().describe("Those of `absent` that are connected, and only slow."),
  added: z.array(text).describe("Dry run: names that begin to be steered."),
  gone: z.array(text).describe("Dry run: names that are no longer steered."),
  cases: z.array(caseShape).describe("Dry run: the clients that move."),
  impact: impactShape.optional().describe("Dry run: the effect on the present traffic."),
  probes: z
    .array(triedProbeShape)
    .optional()
    .describe(
      "Dry run: the first 64 probes that the change would start. If the caller has the role admin, this server has tried each.",
    ),
  change: text
    .optional()
    .describe(
      "Id of the change in the history, for an undo. Present if the server chose the affected resources, as with `prune`.",
    ),
}));

export type TriedProbe = Plain<z.infer<typeof triedProbeShape>>;
export type ResourceDocument = Plain<z.infer<typeof resourceShape>> & { readonly value: unknown };
export type ResultDocument = Omit<Plain<z.infer<typeof resultShape>>, "resources"> & {
  readonly resources: readonly ResourceDocument[];
};
