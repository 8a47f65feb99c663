// Uses the package etcd3 as an application would. ../programs.py describes the arguments, the
// variables and the lines of input and output.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { Etcd3, EtcdLockFailedError } from "etcd3";

const RETRY_MILLISECONDS = 200;

const [recipe, name, value] = process.argv.slice(2);
const { ETCDCTL_ENDPOINTS = "", ETCDCTL_CACERT, ETCDCTL_USER = "", ETCDCTL_PASSWORD } = process.env;
const ttl = Number(process.env.LEASE_TTL);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const client = new Etcd3({
  hosts: ETCDCTL_ENDPOINTS.split(","),
  credentials: ETCDCTL_CACERT ? { rootCertificate: readFileSync(ETCDCTL_CACERT) } : undefined,
  auth: ETCDCTL_PASSWORD ? { username: ETCDCTL_USER, password: ETCDCTL_PASSWORD } : undefined,
});

/** @typedef {{ key: string, release: () => Promise<void> }} Turn */

/** @returns {Promise<Turn>} */
async function lock() {
  // This library's lock does not wait.
  for (;;) {
    try {
      const held = await client.lock(name).ttl(ttl).acquire();
      return { key: name, release: () => held.release() };
    } catch (error) {
      if (!(error instanceof EtcdLockFailedError)) throw error;
      await sleep(RETRY_MILLISECONDS);
    }
  }
}

/** @returns {Promise<Turn>} */
async function elect() {
  const election = client.election(name, ttl);
  const campaign = election.campaign("candidate");
  campaign.on("error", (error) => {
    throw error;
  });
  await campaign.wait();
  await campaign.proclaim(value);
  const leader = await election.leader();
  if (leader !== value) throw new Error(`elected, but the leader is ${leader}`);
  return { key: await campaign.getCampaignKey(), release: () => campaign.resign() };
}

/** @param {() => Promise<Turn>} acquire */
async function takeTurns(acquire) {
  while (!(await input.next()).done) {
    const turn = await acquire();
    const { kvs } = await client.get(turn.key).exec();
    console.log("holds", kvs[0].create_revision);
    await input.next();
    await turn.release();
    console.log("released");
  }
  client.close();
}

async function observe() {
  const observer = await client.election(name).observe();
  const print = () => observer.hasLeader && console.log(observer.leader());
  observer.on("change", print);
  print();
}

if (recipe === "lock") await takeTurns(lock);
else if (recipe === "elect") await takeTurns(elect);
else if (recipe === "observe") await observe();
else throw new Error(`unknown recipe ${recipe}`);
