// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces the certificate of this server after half of its lifetime, or if it is not valid. The key stays, since the
 * roster has it. A follower can renew an expired certificate too.
 */
import { X509Certificate } from "node:crypto";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Member } from "../../state/store/member-rows.ts";
import { askVoter } from "./caller.ts";
import { certify } from "./enrolment.ts";
import { readIdentity, writeIdentity } from "./files.ts";
import { keyIn, type Roster } from "./roster.ts";

/** Milliseconds. */
const CHECK_MS = 10_000;

interface Renewing {
  readonly name: string;
  readonly stateFolder: string;
  readonly roster: Roster;
  readonly log: Log;
}

/** Until the thread ends. */
export function keepRenewed(renewing: Renewing): void {
  const { name, stateFolder, roster, log } = renewing;
  let logged = "";
  const check = async (): Promise<void> => {
    try {
      const member = roster.members.get(name);
      if (member === undefined || member.isRemoved || !isDue(stateFolder)) return;
      const certificate =
        member.role === "voter"
          ? await certify(stateFolder, member)
          : await fetch(renewing, member);
      if (keyIn(new X509Certificate(certificate)) !== member.key)
        throw new Error("the new certificate is not for the key of this server");
      writeIdentity(stateFolder, { certificate });
      log.info("the certificate of this server was renewed");
      logged = "";
    } catch (error) {
      const reason = reasonOf(error);
      if (reason !== logged)
        log.warn({ reason }, "the certificate of this server cannot be renewed yet");
      logged = reason;
    } finally {
      setTimeout(check, CHECK_MS).unref();
    }
  };
  void check();
}

function isDue(stateFolder: string): boolean {
  try {
    const { validFrom, validTo } = new X509Certificate(readIdentity(stateFolder, "certificate"));
    const [from, to] = [Date.parse(validFrom), Date.parse(validTo)];
    return Date.now() < from || Date.now() > (from + to) / 2;
  } catch {
    return true;
  }
}

async function fetch({ roster, stateFolder }: Renewing, { name, key }: Member): Promise<string> {
  const ca = readIdentity(stateFolder, "ca");
  const calls = roster
    .voters()
    .map(({ name: voter, address: { address: host, port } }) =>
      askVoter(
        { host, port, ca, key: roster.members.get(voter)!.key },
        { kind: "renew", name, key },
      ),
    );
  const { value } = await Promise.any(calls).catch((all: AggregateError) => {
    throw all.errors[0] ?? all;
  });
  return value;
}
