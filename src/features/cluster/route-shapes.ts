// SPDX-License-Identifier: Apache-2.0
/** The bodies and queries that the routes for servers and revisions accept (routes.ts). */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { pageQuery } from "../../runtime/http/paging.ts";
import { CHANGE_SIZE_MAX } from "../../state/revision/changes.ts";
import { isSafeRelativePath, SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { checkRolloutStages, STAGE_SECS_MAX, STAGES_WANTED } from "../../state/revision/rollout.ts";
import { author, reason } from "./replies.ts";

export const digest = z.string().regex(/^[0-9a-f]{64}$/, "is not a SHA-256 digest in hexadecimal");

const filePath = z
  .string()
  .min(1)
  .max(4096)
  .refine(
    isSafeRelativePath,
    "must be relative, without `.`, `..`, empty parts or control characters",
  );

export const serverBody = deferStrictObject(() => ({
  address: z
    .string()
    // The longest host name with its final dot (254), a colon and a port.
    .max(260)
    .default("")
    .describe(
      "Address or host name, with the port, where the others reach it. Default: its previous address.",
    ),
  author,
}));

const stagedBody = deferStrictObject(() => ({
  stages: z
    .array(z.int().min(1).max(100))
    .refine((stages) => checkRolloutStages(stages) === "", STAGES_WANTED)
    .optional()
    .describe("Percentages of the clients in ascending order, such as `[5, 30, 100]`."),
  stageSecs: z.int().min(1).max(STAGE_SECS_MAX).optional().describe("Seconds for each stage."),
  force: z.boolean().optional().describe("Proceed even if steered names lose addresses."),
})).describe(
  "Roll the revision out in stages. Defaults come from `node.cluster.rollout` of the server.",
);

export const fleetQuery = deferStrictObject(() => ({
  find: z
    .string()
    .max(255)
    .default("")
    .describe("Only followers with this in their name, or in that of the server that they follow."),
  limit: pageQuery.shape.limit.describe(
    "Maximum number of followers, those that need attention first.",
  ),
  cursor: pageQuery.shape.cursor.describe(
    "Where to continue: `followers.next` of the previous reply.",
  ),
}));

export const revisionBody = deferStrictObject(() => ({
  author,
  reason,
  commit: z
    .string()
    .regex(/^[\da-f]{7,64}$/, "must be 7 to 64 hexadecimal digits in lower case")
    .optional()
    .describe("The git commit that has these files. Its descendants may `apply` next."),
  folderId: z
    .string()
    .regex(/^[\da-f]{16}$/, "must be 16 hexadecimal digits in lower case")
    .optional()
    .describe("Set by `apply`, to recognise the folder of files that are in no commit."),
  staged: stagedBody.optional(),
  files: z
    .array(z.strictObject({ path: filePath, digest }))
    .min(1)
    .refine(
      (files) => files.some(({ path }) => path === SHARED_CONFIG_NAME),
      `must have ${SHARED_CONFIG_NAME}`,
    )
    .describe("All files of the revision, `azimuth.yaml` among them."),
  force: z.boolean().optional().describe("Proceed even if the review finds a harm."),
}));

export const previewBody = deferStrictObject(() => ({
  files: z
    .array(z.strictObject({ path: filePath, digest }))
    .describe("Files that are new or changed. Those of the revision in force need not be named."),
  removed: z.array(z.string().max(4096)).default([]).describe("Paths of files to remove."),
}));

export const partBody = deferStrictObject(() => ({
  size: z.int().min(0).max(CHANGE_SIZE_MAX).describe("Bytes of the whole file."),
  offset: z.int().min(0).describe("Bytes before this part; the parts are sent in order."),
  data: z.base64("is not base64").describe("The part in base64."),
}));

export const offsetQuery = z.strictObject({
  offset: z.coerce.number().int().min(0).default(0).describe("Bytes before the part."),
});
