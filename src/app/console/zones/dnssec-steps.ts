// SPDX-License-Identifier: Apache-2.0
/**
 * Data for a zone's DNSSEC tab. It maps the phase of signing to a list of steps for the progress
 * display, and splits DS and DNSKEY records into the fields that registrars ask for.
 */
import type { DnssecDocument } from "../../../features/dnssec/schemas.ts";

type Phase = DnssecDocument["phase"];

/** A procedure of several phases, such as first signing or a key rollover. */
export interface SigningProcedure {
  readonly title: string;
  readonly steps: readonly string[];
  /** The index of the current step; the number of steps if all are done. */
  readonly at: number;
}

/** The title of each procedure, and the text of each of its phases, in order. */
const PROCEDURES: readonly (readonly [string, Partial<Record<Phase, string>>])[] = [
  [
    "Signing",
    {
      pending: "Keys are made",
      signing: "Unsigned records leave the caches",
      "awaiting-ds": "The parent gets the DS",
      secure: "Secure",
    },
  ],
  [
    "New zone-signing key",
    {
      "zsk-published": "The new key is published",
      "zsk-active": "The new key signs",
      secure: "The old key is removed",
    },
  ],
  [
    "New key for the parent",
    {
      "ksk-published": "The new key is published",
      "ksk-ds": "The parent replaces the DS",
      secure: "The old key is removed",
    },
  ],
  [
    "New algorithm",
    {
      "algorithm-signing": "Both algorithms sign",
      "algorithm-published": "The new key is published",
      "algorithm-ds": "The parent replaces the DS",
      "algorithm-withdrawn": "The old key is withdrawn",
      secure: "Old signatures are removed",
    },
  ],
  [
    "Turning signing off",
    { unsigning: "The parent removes the DS", off: "Signatures are removed" },
  ],
];

/**
 * Returns the procedure that a phase belongs to. "secure" ends several, and is shown as completed
 * signing.
 */
export function findSigningProcedure(phase: Phase): SigningProcedure {
  const [title, steps] =
    PROCEDURES.find(([, stepsByPhase]) => phase in stepsByPhase) ?? PROCEDURES[0]!;
  const phases = Object.keys(steps);
  const at = phase === "secure" ? phases.length : phases.indexOf(phase);
  return { title, steps: Object.values(steps), at };
}

/**
 * Returns the keys whose DS the parent should have. There are none while caches may hold the
 * unsigned zone, or once signing is being turned off.
 */
export function keysForParent({ phase, keys }: Pick<DnssecDocument, "phase" | "keys">) {
  const isEarlyOrLate = ["pending", "signing", "unsigning", "off"].includes(phase);
  return isEarlyOrLate ? [] : keys.filter(({ ds }) => ds !== null);
}

const ALGORITHMS: Readonly<Record<string, string>> = {
  8: "RSA/SHA-256",
  10: "RSA/SHA-512",
  13: "ECDSA P-256/SHA-256",
  14: "ECDSA P-384/SHA-384",
  15: "Ed25519",
  16: "Ed448",
};

export function algorithmText(number: number | string): string {
  return number in ALGORITHMS ? `${number} (${ALGORITHMS[number]})` : String(number);
}

export function dsFields(ds: string) {
  const [tag = "", algorithm = "", type = "", ...digest] = ds.split(" ");
  const digestType = type === "2" ? "2 (SHA-256)" : type;
  return { tag, algorithm: algorithmText(algorithm), digestType, digest: digest.join("") };
}

export function dnskeyFields(dnskey: string) {
  const [flags = "", protocol = "", algorithm = "", ...key] = dnskey.split(" ");
  return { flags, protocol, algorithm: algorithmText(algorithm), key: key.join("") };
}
