// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the commands `azimuth dnssec ...`: their arguments, options and help. Their handlers are
 * in run.ts and import/run.ts.
 */
import { must, nameCheck } from "../../runtime/terminal/checks.ts";
import { type Commands, lazy, type Verb } from "../../runtime/terminal/command.ts";
import { type ArgumentRow, ofServer } from "../../runtime/terminal/verb-rows.ts";

const zone: ArgumentRow = {
  name: "zone",
  required: true,
  check: nameCheck,
  doc: "Name of the zone; the final dot may be left out.",
};

const importHandlers = () => import("./run.ts");

const verbs: readonly Verb[] = [
  {
    name: "dnssec status",
    summary: "show the keys of signed zones, and what happens next",
    doc: "Without a zone, one line for each. With a zone: its keys, the DS for the registrar as soon as that is safe, the next step and what it waits for, and how long the signatures last.",
    arguments: [{ ...zone, required: false }],
    options: ofServer,
    negative: "the zone is not signed by Azimuth, or a zone has a problem",
    examples: [
      { line: "azimuth dnssec status", doc: "all signed zones" },
      { line: "azimuth dnssec status example.org", doc: "details and next step of one zone" },
    ],
    run: lazy(async () => (await importHandlers()).runStatus),
  },
  {
    name: "dnssec ds",
    summary: "print the DS records for the registrar",
    doc: "Prints the DS records that the parent zone should have now. There are none until the unsigned zone has expired from caches.",
    arguments: [zone],
    options: ofServer,
    negative: "the zone is not signed by Azimuth, or the parent must not have a DS now",
    examples: [{ line: "azimuth dnssec ds example.org", doc: "what to give to the registrar" }],
    run: lazy(async () => (await importHandlers()).runDs),
  },
  {
    name: "dnssec roll",
    summary: "start a key rollover",
    doc: "The further steps are automatic. After a rollover of the KSK or the algorithm, `azimuth dnssec status` says when the parent needs the new DS.",
    arguments: [
      zone,
      {
        name: "key",
        required: true,
        values: ["zsk", "ksk", "algorithm"],
        doc: "What to replace. For a zone with a single key (CSK), use `ksk`.",
      },
    ],
    options: ofServer,
    negative: "the zone is not signed by Azimuth, or the rollover cannot begin now",
    examples: [{ line: "azimuth dnssec roll example.org ksk", doc: "a new key, with a new DS" }],
    run: lazy(async () => (await importHandlers()).runRoll),
  },
  {
    name: "dnssec abort",
    summary: "return to the keys from before a rollover",
    doc: "New keys are removed at once if no resolver can need them yet. Otherwise the rollover runs backwards, and `azimuth dnssec status` says whether the parent needs the former DS again.",
    arguments: [zone],
    options: ofServer,
    negative: "no rollover is under way, or it is in its last phase",
    examples: [{ line: "azimuth dnssec abort example.org", doc: "keep the former key" }],
    run: lazy(async () => (await importHandlers()).runAbort),
  },
  {
    name: "dnssec forget",
    summary: "retire the keys of a zone without removing its DS",
    doc: "For a zone that another signer takes over, or that was removed. The key files move to the folder `retired`. To make a zone unsigned, use `dnssec: off` instead.",
    arguments: [zone],
    options: [
      {
        flags: "--force",
        doc: "Proceed even before the zone has the version of the other signer. Until then its last signed version is served, and is neither changed nor renewed.",
      },
      ...ofServer,
    ],
    negative: "the zone never had keys, or still needs them",
    examples: [{ line: "azimuth dnssec forget example.org", doc: "serve it for another signer" }],
    run: lazy(async () => (await importHandlers()).runForget),
  },
  {
    name: "dnssec confirm",
    summary: "confirm a fact that the server cannot check",
    doc: "The server accepts it without checking, and a wrong statement can make validators reject a zone.",
    arguments: [
      {
        name: "what",
        required: true,
        values: ["ds", "no-ds", "absent", "clock"],
        doc: "The statement. `ds`: the parent has the wanted DS of a zone. `no-ds`: it has none any more. `absent`: a server answers no queries, so no rollover has to wait for it. `clock`: the clock of this server is right.",
      },
      { name: "name", required: false, doc: "The zone, or the server." },
    ],
    options: [
      {
        flags: "--ttl <seconds>",
        doc: "With `ds` and `no-ds`: the TTL of the DS at the parent.",
        check: must((text) => /^\d{1,9}$/.test(text), "It must be a number of seconds."),
      },
      ...ofServer,
    ],
    negative: "the server is not waiting for this confirmation",
    examples: [
      { line: "azimuth dnssec confirm ds example.org --ttl 86400", doc: "the parent has the DS" },
      { line: "azimuth dnssec confirm clock", doc: "accept the clock after a jump" },
    ],
    run: lazy(async () => (await importHandlers()).runConfirm),
  },
  {
    name: "dnssec import",
    summary: "take over the keys of BIND, Knot or PowerDNS",
    doc: "The zone keeps its DNSKEY records and each key keeps its role, so the DS stays valid. The zone may be added later. The files of the other signer are not changed.",
    arguments: [
      zone,
      {
        name: "path",
        required: true,
        isRepeated: true,
        doc: "Key files, folders with them, or the SQLite database of PowerDNS. Keys of other zones are ignored.",
      },
    ],
    options: [
      {
        flags: "--from <source>",
        doc: "Required: the IP address of the server that signs the zone now, with a port unless that is 53. Or a file with the signed zone.",
      },
      {
        flags: "--offline",
        doc: "Write to the state folder of a server that is not running, for example before its first start.",
      },
      {
        flags: "--source-serial <serial>",
        doc: "Serial of the unsigned zone, if the server does not have that yet.",
        check: must((text) => /^\d+$/.test(text) && Number(text) < 2 ** 32, "It must be a serial."),
      },
      { flags: "--dry-run", doc: "Check and show everything, and change nothing." },
      ...ofServer,
    ],
    negative: "a key is missing or damaged, the DS matches none, or the zone has keys already",
    examples: [
      {
        line: "azimuth dnssec import example.org old-keys --from 127.0.0.1",
        doc: "from the signer on this machine",
      },
      {
        line: "azimuth dnssec import example.org old-keys --from example.org.signed --offline",
        doc: "before the first start",
      },
    ],
    run: lazy(async () => (await import("./import/run.ts")).runImport),
  },
  {
    name: "dnssec export",
    summary: "print the public keys of a zone, or write its private keys",
    doc: "Prints the DNSKEY, CDS and CDNSKEY records of the zone's own keys, for the zone file of another provider (RFC 8901).",
    arguments: [zone],
    options: [
      {
        flags: "--private <folder>",
        doc: "Instead, write the public and private keys in the format of BIND. This reads the state folder, so it works only on a server that has the keys; the server need not be running.",
      },
      ...ofServer,
    ],
    negative: "the zone has no keys, or a file cannot be read or written",
    examples: [
      { line: "azimuth dnssec export example.org", doc: "records for another provider" },
      { line: "azimuth dnssec export example.org --private keys", doc: "move to another signer" },
    ],
    run: lazy(async () => (await importHandlers()).runExport),
  },
];

const group = {
  name: "dnssec",
  summary: "show and change the keys of signed zones",
  doc: "A zone is signed by `dnssec: on` in its settings.",
};

export const commands: Commands = { heading: "Zones", groups: [group], verbs };
