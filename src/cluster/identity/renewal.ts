// SPDX-License-Identifier: Apache-2.0
/**
 * Renews the certificate of this server after half of its lifetime, or if it is not valid. The key
 * stays the same, since the roster lists it. A voter issues its own certificate. A follower
 * requests one from the voters, which also works after the old one has expired.
 */
import { X509Certificate } from "node:crypto";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Member } from "../../state/store/member-rows.ts";
import { askVoter } from "./caller.ts";
import { certifyMember } from "./enrolment.ts";
import { readIdentity, writeIdentity } from "./files.ts";
import { type Roster, readCertificateKey } from "./roster.ts";

const CHECK_MS = 10_000;

interface RenewalContext {
  readonly name: string;
  readonly stateFolder: string;
  readonly roster: Roster;
  readonly log: Log;
}

/** Checks the certificate periodically, until the thread ends. */
export function keepRenewed(context: RenewalContext): void {
  const { name, stateFolder, roster, log } = context;
  let loggedReason = "";
  const check = async (): Promise<void> => {
    try {
      const member = roster.members.get(name);
      if (member === undefined || member.isRemoved || !isRenewalDue(stateFolder)) return;

      const certificate =
        member.role === "voter"
          ? await certifyMember(stateFolder, member)
          : await requestCertificate(context, member);
      if (readCertificateKey(new X509Certificate(certificate)) !== member.key)
        throw new Error("the new certificate is not for the key of this server");

      writeIdentity(stateFolder, { certificate });
      log.info("the certificate of this server was renewed");
      loggedReason = "";
    } catch (error) {
      const reason = reasonOf(error);
      if (reason !== loggedReason)
        log.warn({ reason }, "the certificate of this server cannot be renewed yet");
      loggedReason = reason;
    } finally {
      setTimeout(check, CHECK_MS).unref();
    }
  };

  void check();
}

function isRenewalDue(stateFolder: string): boolean {
  try {
    const { validFrom, validTo } = new X509Certificate(readIdentity(stateFolder, "certificate"));
    const [from, to] = [Date.parse(validFrom), Date.parse(validTo)];
    return Date.now() < from || Date.now() > (from + to) / 2;
  } catch {
    return true;
  }
}

async function requestCertificate(
  { roster, stateFolder }: RenewalContext,
  { name, key }: Member,
): Promise<string> {
  const ca = readIdentity(stateFolder, "ca");
  const calls = roster
    .voters()
    .map(({ name: voter, address: { address: host, port } }) =>
      askVoter(
        { host, port, ca, key: roster.members.get(voter)!.key },
        { kind: "renew", name, key },
      ),
    );

  const { value } = await Promise.any(calls).catch((failures: AggregateError) => {
    throw failures.errors[0] ?? failures;
  });
  return value;
}
