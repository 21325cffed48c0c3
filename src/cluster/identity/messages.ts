// SPDX-License-Identifier: Apache-2.0
/** What a server without a valid certificate may ask a voter. One question on each connection. */
import * as z from "zod";
import type { Member } from "../../state/store/member-rows.ts";
import { SERVER_NAME } from "./token.ts";

/** Octets. */
export const QUESTION_SIZE_MAX = 2048;

const server = { name: z.string().regex(SERVER_NAME), key: z.base64().max(256) };

export const enrolQuestion = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("authority") }),
  z.object({ kind: z.literal("proof"), invitation: z.string() }),
  z.object({
    kind: z.literal("join"),
    ...server,
    secret: z.string(),
    address: z.string(),
    /** A voter has been in the cluster with this state folder. */
    hasLog: z.boolean().optional(),
    /** By `key`. A token for one server can be used again only with it. */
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
  /** With the row of the new server. */
  readonly storeVersion: number;
  /** These two are for voters only. */
  readonly caKey?: string;
  readonly signingSecret?: string;
}

export interface EnrolAnswers {
  readonly authority: string;
  readonly proof: string;
  readonly join: Welcome;
  readonly renew: string;
}
