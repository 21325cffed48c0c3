// SPDX-License-Identifier: Apache-2.0
/**
 * The rows of the store that list the members and the invitations (join tokens) of a cluster that
 * issues its own certificates (src/cluster/identity).
 */

/** The key of a row is the name of a server. */
export const MEMBERS_SCOPE = "members";
/** The key of a row is the SHA-256 of the secret in a join token. */
export const INVITATIONS_SCOPE = "invitations";

export const ROLES = ["voter", "follower"] as const;
export type Role = (typeof ROLES)[number];

export interface Member {
  readonly name: string;
  readonly role: Role;
  /** Its public key: SPKI in base 64. */
  readonly key: string;
  /** Where the others reach a voter; "" for a follower. */
  readonly address: string;
  /** Rises with each change of this name, so that copies of any age can be merged. */
  readonly generation: number;
  /** The key of the invitation that it has joined with. After a removal it needs another. */
  readonly invitation?: string;
  readonly isRemoved?: true;
  /** Set for a voter that has its certificate, but has not connected yet. */
  readonly isPending?: true;
  /** The time of the `fleet remove` that came before it joined again. */
  readonly afterMs?: number;
}

export interface Invitation {
  readonly role: Role;
  /** UNIX time. */
  readonly expiresMs: number;
  /** The local user who made it; absent if unknown. */
  readonly author?: string;
  readonly singleUse?: {
    /** Only this server may use it again, to finish an interrupted join. */
    readonly usedBy?: Pick<Member, "name" | "key">;
  };
}

/** Whether a new server can join with this invitation. */
export const isUsable = (invitation: Invitation, nowMs: number): boolean =>
  invitation.expiresMs > nowMs && invitation.singleUse?.usedBy === undefined;

export const encodeRow = (row: Member | Invitation): Uint8Array => Buffer.from(JSON.stringify(row));

export const decodeRow = <T extends Member | Invitation>(value: Uint8Array): T =>
  JSON.parse(Buffer.from(value).toString());
