// @ts-check
// The words by which the search finds a guide, apart from its title and its description. People in trouble type what
// has happened, and not the name of the repair.

/** @type {Record<string, string>} by the names of the guides in URLs */
export const guideKeywords = {
  'replace-disk': 'my the disk drive ssd hdd nvme has failed failure is broken died defective faulty bad smart errors swap remove',
  'add-disk': 'new drive ssd hdd more space grow expand join disks extend',
  'make-room': 'my the pool disk is almost full out of no space left',
  'replace-node': 'my the node server host machine has failed failure is broken died dead lost',
  'add-node': 'new server create join token host reinstalled',
  'remove-node': 'retire retired decommission server disk stolen',
  'maintenance': 'reboot restart a host server',
  'restart-all': 'reboot kernel updates',
  'go-alone': 'no quorum lost one two half nodes more are down dead',
  'force': 'volume is unavailable stale both storage nodes were down',
  'restore': 'recover deleted lost data volume share',
  'restore-all': 'the cluster was lost disaster recovery whole site',
  'ransomware': 'files are encrypted virus malware protect against',
  'hand-over': 'change the leader link is down',
  'move-replica': 'add remove',
  'meet': 'all have',
  'back-up': 'backed',
  'restore-guest': 'proxmox guests',
  'verify': 'verify',
  'add-repository': 'set up backups',
  'encrypt-disks': 'switch encryption on',
  'disk-sheet': 'encryption',
  'new-disk-key': 'new sheet',
  'standby-invite': 'pair the sites',
  'standby-failover': 'failover after ransomware',
}
