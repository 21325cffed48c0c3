// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the secondary zones equal on all servers of a cluster. It connects two parts to the running
 * server: shared-notifies.ts passes each received NOTIFY on to the other servers, and
 * serial-comparison.ts finds servers whose serial stays behind. Both use surveys: questions that
 * every server of the cluster answers. sent-survey.ts adds what the servers have sent to secondaries
 * outside the cluster.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { type Cluster, getCluster } from "../../cluster/access.ts";
import type { TransferNotice } from "../../reconciler/desired/transfer.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { SurveyPart, SurveyQuestion } from "../../state/documents/survey.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { describeSerials, type ServerReport } from "../../state/revision/served.ts";
import { openSentSurvey } from "./sent-survey.ts";
import { SerialComparison, SerialDigests } from "./serial-comparison.ts";
import { SharedNotifies } from "./shared-notifies.ts";

/** Servers send each other their reports every second, so the lists in them must be short. */
const REPORTED_MAX = 10;

export interface ClusterSecondaries {
  tick(): void;
  onTransfer(report: TransferNotice): void;
  /** Returns this server's answer to a survey, or null if the topic belongs to another service. */
  surveyPart(question: SurveyQuestion): SurveyPart | Promise<SurveyPart> | null;
  reportPart(): Partial<ServerReport>;
  listSymptoms(): Symptom[];
  close(): void;
}

export function createClusterSecondaries(
  { data, services, stateFolder, transfer, log, now }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
): ClusterSecondaries {
  const cluster = getCluster(services);
  const { name } = data.node;
  const { wake } = transfer;
  const notifies = new SharedNotifies({ name, secondaries, survey: cluster.survey, wake, now });

  const sent = openSentSurvey(stateFolder, cluster);
  const localDigests = new SerialDigests();
  const comparison = new SerialComparison({
    own: localDigests,
    now,
    listDigests: () => listDigests(cluster),
    survey: (question) => cluster.survey(question)!,
    wakeAll(zones) {
      if (zones.length > 0) wake(zones);
      notifies.passOn(zones);
    },
  });
  // A follower does not compare: a cluster may have hundreds of followers, and each comparison asks
  // all of them.
  const comparesSerials = !("follow" in data.node.cluster!);

  return {
    tick() {
      notifies.tick();
      if (!comparesSerials) return;
      comparison.tick().catch((error: unknown) => {
        log.warn({ reason: reasonOf(error) }, "the serials of the servers could not be compared");
      });
    },
    onTransfer(report) {
      if (report.kind === "notified") notifies.passOn(report.zones);
      if (report.kind !== "secondaries") return;
      for (const apex of report.removed) localDigests.set({ apex, serial: null });
      for (const status of report.list) localDigests.set(status);
    },
    surveyPart(question) {
      if (question.topic === "serials") return localDigests.answer(question);
      if (question.topic === "sent") return sent.answer(question.zones);
      if (question.topic !== "notified") return null;
      notifies.take(question);
      return { sums: new Map() };
    },
    reportPart() {
      const serialsDigest = localDigests.digestAll();
      const serialDifferences = comparison.lasting.slice(0, REPORTED_MAX);
      return {
        ...(serialsDigest !== undefined && { serialsDigest }),
        ...(serialDifferences.length > 0 && { serialDifferences }),
      };
    },
    listSymptoms: () =>
      comparison.lasting.map((difference) => ({
        kind: "serials-differ",
        subject: difference.zone,
        details: [describeSerials(difference)],
      })),
    close: sent.close,
  };
}

async function listDigests(cluster: Cluster): Promise<string[]> {
  const reply = await cluster.ask({ kind: "fleet" });
  if (reply.kind !== "answer") return [];

  const { members, subscribers = [] } = reply.value as ClusterDocument;
  return [...members, ...subscribers].flatMap(({ report }) => report?.serialsDigest ?? []);
}
