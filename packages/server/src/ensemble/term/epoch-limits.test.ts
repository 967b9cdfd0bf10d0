/**
 * A wrong epoch in one member's files must not spread to other members, and a legitimately high epoch must not prevent
 * members from joining.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MAX_EPOCH } from "@vivarium/core/protocol";
import { assertServes, ensembleWithData, PATHS, VERSION_2, write } from "../testing/damaged-files.ts";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const acceptedEpochOf = async (member: Member): Promise<number> =>
  Number(await member.read(`${VERSION_2}/acceptedEpoch`));

async function setEpochs(member: Member, files: readonly string[], epoch: number): Promise<void> {
  for (const file of files) await member.write(`${VERSION_2}/${file}`, String(epoch));
}

async function restartAll(ensemble: Ensemble, members: readonly Member[]): Promise<void> {
  await ensemble.end();
  for (const member of members) await member.start();
}

for (const files of [["acceptedEpoch"], ["acceptedEpoch", "currentEpoch"]]) {
  for (const epoch of [MAX_EPOCH, MAX_EPOCH - 1, 1_000_000, 25_000]) {
    test(`${files.join(" and ")} ${epoch} on one member does not spread to the other members`, async () => {
      const ensemble = await ensembleWithData();
      const [first, second, wrongEpochMember] = ensemble.members as [Member, Member, Member];
      await wrongEpochMember.stop();
      await setEpochs(wrongEpochMember, files, epoch);
      // After a full restart, the member with the wrong epoch has the best vote. Later it finds an established leader.
      await restartAll(ensemble, [wrongEpochMember, first, second]);
      await ensemble.waitUntilServing([first, second]);
      await ensemble.run(5000);
      await write(ensemble, ["/after"]);
      await restartAll(ensemble, [wrongEpochMember, first, second]);
      await ensemble.waitUntilServing([first, second]);
      assert.equal(wrongEpochMember.role, null);
      assert.notDeepEqual(wrongEpochMember.logged("error"), []);
      for (const member of [first, second]) assert.ok((await acceptedEpochOf(member)) < 10);
      await ensemble.end();
    });
  }
}

for (const files of [["acceptedEpoch"], ["acceptedEpoch", "currentEpoch"]]) {
  test(`a wrong ${files.join(" and ")} does not spread in an ensemble without any transaction`, async () => {
    const ensemble = await Ensemble.start();
    const [first, second, wrongEpochMember] = ensemble.members as [Member, Member, Member];
    await wrongEpochMember.stop();
    await setEpochs(wrongEpochMember, files, 1_000_000);
    await restartAll(ensemble, [wrongEpochMember, first, second]);
    await ensemble.waitUntilServing([first, second]);
    assert.ok((await acceptedEpochOf(first)) < 10);
    await ensemble.end();
  });
}

test("a higher epoch within maxEpochJump triggers a new election, as after a failed leader", async () => {
  const ensemble = await ensembleWithData({ settings: { maxEpochJump: 100 } });
  const [near, far] = ensemble.followers as [Member, Member];
  for (const [member, jump] of [
    [near, 100],
    [far, 101],
  ] as const) {
    await member.stop();
    await setEpochs(member, ["acceptedEpoch"], (await acceptedEpochOf(member)) + jump);
    await ensemble.waitUntilServing();
    await member.start();
    await ensemble.run(5000);
  }
  assert.deepEqual([near.role !== null, far.role, (await acceptedEpochOf(near)) > 101], [true, null, true]);
  await ensemble.end();
});

for (const isWiped of [false, true]) {
  test(`${isWiped ? "an empty" : "a long-absent"} member joins an ensemble whose epoch is far ahead`, async () => {
    const ensemble = await ensembleWithData();
    const [absent, ...others] = ensemble.members as [Member, Member, Member];
    await ensemble.end();
    for (const member of others) await setEpochs(member, ["acceptedEpoch", "currentEpoch"], 500_000);
    await restartAll(ensemble, others);
    await ensemble.waitUntilServing();
    await write(ensemble, ["/high"]);
    if (isWiped) absent.wipe();
    await absent.start();
    await ensemble.assertConverged();
    await assertServes(ensemble, absent, [...PATHS, "/high"]);
    await ensemble.end();
  });
}

for (const epoch of [-1, MAX_EPOCH + 1]) {
  test(`an epoch file that contains ${epoch} is reported as damaged`, async () => {
    const ensemble = await ensembleWithData({ settings: { "repair.automatic": false } });
    const member = ensemble.member(1);
    await member.stop();
    await setEpochs(member, ["acceptedEpoch", "currentEpoch"], epoch);
    await assert.rejects(member.start(), /Epoch: expected an epoch from 0 to 2097151/);
    await ensemble.end();
  });
}
