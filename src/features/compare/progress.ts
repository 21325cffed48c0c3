// SPDX-License-Identifier: Apache-2.0
/** Estimates how long a comparison will take: first from the query rate, then from its progress. */

/** `draws` is the number of queries to each server. */
export function estimateDuration(questions: number, draws: number, perSecond: number): string {
  const secs = draws / perSecond;
  const advice = secs > 600 ? " Raise --rate if both servers are your own." : "";
  return (
    `${questions} questions need about ${draws} queries to each server: ` +
    `${printDuration(secs)} at ${perSecond} per second. Measuring shares and confirming differences adds to that.${advice}`
  );
}

/** `part` is the share of the planned queries that is done, from 0 to 1. */
export function describeProgress(part: number, elapsedMs: number): string {
  const done = `${Math.floor(100 * part)} %`;
  if (part === 0) return done;
  return `${done}, about ${printDuration(((elapsedMs / 1000) * (1 - part)) / part)} left`;
}

function printDuration(secs: number): string {
  if (secs < 100) return `${Math.ceil(secs)} s`;
  return secs < 6000 ? `${Math.round(secs / 60)} min` : `${(secs / 3600).toFixed(1)} h`;
}
