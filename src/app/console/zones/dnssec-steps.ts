// SPDX-License-Identifier: Apache-2.0
/** The phases of signing as steps in words, and the records for a registrar by their fields. */
import type { DnssecDocument } from "../../../features/dnssec/schemas.ts";

type Phase = DnssecDocument["phase"];

export interface Course {
  readonly title: string;
  readonly steps: readonly string[];
  /** Index of the step under way; the number of steps if all are done. */
  readonly at: number;
}

const COURSES: readonly (readonly [string, Partial<Record<Phase, string>>])[] = [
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

export function courseOf(phase: Phase): Course {
  const [title, steps] = COURSES.find(([, some]) => phase in some) ?? COURSES[0]!;
  const phases = Object.keys(steps);
  const at = phase === "secure" ? phases.length : phases.indexOf(phase);
  return { title, steps: Object.values(steps), at };
}

/** A DS is safe only when no cache has the unsigned zone, and must go when signing ends. */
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
