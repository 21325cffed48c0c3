// SPDX-License-Identifier: Apache-2.0
/**
 * Fields of the API's endpoint document: the data that the endpoint puts in answers, and the
 * history of its health.
 */
import * as z from "zod";

const text = z.string();

export const endpointFacts = {
  weight: z.int().optional(),
  v4: text.optional().describe("The IPv4 address in answers."),
  v6: text.optional().describe("The IPv6 address in answers."),
  target: text.optional().describe("The CNAME target in answers."),
  recordTypes: z.array(text).optional().describe("Types of its other records."),
  history: z
    .array(z.looseObject({ status: text, since: text.describe("ISO 8601 in UTC.") }))
    .optional()
    .describe(
      "With `history=true`: its last states as far as they are known, the present one last.",
    ),
};
