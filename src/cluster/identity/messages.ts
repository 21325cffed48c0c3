// SPDX-License-Identifier: Apache-2.0
/**
 * The messages of enrolment: the requests that a server without a valid certificate may send to a
 * voter, and their replies. Each connection carries one request.
 */
import * as z from "zod";
import type { Member } from "../../state/store/member-rows.ts";
import { SERVER_NAME } from "./token.ts";

/** Octets. */
export const QUESTION_SIZE_MAX = 2048;

const server = { name: z.string().regex(SERVER_NAME), key: z.base64().max(256) };

export const enrolQuestion = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("authority") }),
  z.object({ kind: z.literal("proof"), invitation: z.string(), protocol: z.int().optional() }),
  z.object({
    kind: z.literal("join"),
    ...server,
    secret: z.string(),
    address: z.string(),
    /** True if this state folder has belonged to a voter before. */
    hasLog: z.boolean().optional(),
    /** Made with the private key of `key`. It is required to use a single-use token again. */
    signature: z.base64().max(256).optional(),
  }),
  // A certificate is of no use without its private key, so this needs no proof.
  z.object({ kind: z.literal("renew"), ...server }),
]);

export type EnrolQuestion = z.infer<typeof enrolQuestion>;

export interface Welcome {
  readonly certificate: string;
  /** The voters, and the new server. */
  readonly members: readonly Member[];
  /** A version of the store that contains the row of the new server. */
  readonly storeVersion: number;
  /** Only a voter gets `caKey` and `signingSecret`. */
  readonly caKey?: string;
  readonly signingSecret?: string;
}

export interface EnrolAnswers {
  readonly authority: string;
  readonly proof: { readonly proof: string; readonly protocol: number };
  readonly join: Welcome;
  readonly renew: string;
}
