// @ts-check
// The words by which the search finds a guide, apart from its title and its description. People in trouble type what
// has happened, and not the name of the repair.

/** @type {Record<string, string>} by the names of the guides in URLs */
export const guideKeywords = {
  'replace-disk': 'my the disk drive ssd hdd nvme has failed failure is broken died defective faulty bad smart errors swap',
  'add-disk': 'new drive ssd hdd more space grow expand',
  'make-room': 'my the pool disk is almost full out of no space left',
  'replace-node': 'my the node server host machine has failed failure is broken died lost',
  'add-node': 'new server join token',
  'remove-node': 'retire decommission server',
  'maintenance': 'reboot restart a host server',
  'restart-all': 'reboot kernel updates',
  'go-alone': 'no quorum lost two nodes are down',
  'force': 'volume is unavailable stale',
  'restore': 'recover deleted lost data',
  'restore-all': 'the cluster was lost disaster recovery',
  'ransomware': 'files are encrypted virus malware',
}
