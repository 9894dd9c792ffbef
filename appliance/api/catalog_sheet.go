package api

// AskCatalogSheet is the body of POST /v1/catalog/sheet.
type AskCatalogSheet struct {
	// NewKey gives the cluster another key at once. Earlier backups of the catalog still need the former one.
	NewKey bool `json:"new_key,omitempty"`
}

// ConfirmCatalogSheet is the body of POST /v1/catalog/confirm.
type ConfirmCatalogSheet struct {
	Key string `json:"key"` // as it is typed from the sheet, or the whole text of the sheet
}

var CatalogSheetEndpoint = post[AskCatalogSheet, ClusterSheet](row{
	pattern: "POST /v1/catalog/sheet", at: leader, may: admin, names: "-",
	does:   "returns the recovery sheet whose key opens the secrets in backups of the catalog",
	client: "CatalogSheet",
	audit: []string{
		".new_key=true: changed the key for backups of the catalog",
		"asked for the recovery sheet of the catalog",
	},
	commands: []string{"catalog sheet"},
})

var ConfirmCatalogSheetEndpoint = declareAction[None, ConfirmCatalogSheet](row{
	pattern: "POST /v1/catalog/confirm", at: leader, may: admin, names: "-",
	does:     "records that an admin has the recovery sheet of the catalog",
	client:   "ConfirmCatalogSheet(key)",
	audit:    []string{"confirmed the recovery sheet of the catalog"},
	commands: []string{"catalog confirm"},
})
