package api

// GuestLabel is the label of a volume that tells people whose it is. The Proxmox plugin writes the number and the name
// of the guest, as in "104 (erp)". The CSI driver writes the claim, as in "default/data-postgres-0".
const GuestLabel = "guest"
