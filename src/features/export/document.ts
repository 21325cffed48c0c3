// SPDX-License-Identifier: Apache-2.0
/** The schema of the reply to an export by API: the files in base64, with counts and warnings. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";

/**
 * The most bytes of all files together. In base64 they still fit into the largest reply that the
 * command line accepts.
 */
export const EXPORT_SIZE_MAX = 128 * 1024 * 1024;

const count = z.int().min(0);

export const exportShape = deferLooseObject(() => ({
  revision: count.describe("The revision on which the export is based; 0 if there is none."),
  resources: count.describe("Number of steering resources that the API has changed."),
  zones: count.describe("Number of zones whose records were changed by API or UPDATE."),
  warnings: z.array(z.string()),
  removed: z.array(z.string()).describe("Paths of the files of zones that the API has deleted."),
  files: z
    .array(z.looseObject({ path: z.string(), data: z.string().describe("The file in base64.") }))
    .describe("`azimuth.yaml`, zone files and geofeeds."),
  commit: z.string().optional().describe("The git commit that the revision was applied from."),
}));

export type ExportDocument = z.infer<typeof exportShape>;
