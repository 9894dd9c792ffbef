package api

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
)

// enumeration names the declarations in the source from which some fields take their values.
type enumeration struct {
	// declarations lists "FILE:NAME". NAME is a constant or a variable, which stands for its whole block, or a function
	// that returns a list or a map.
	declarations string
	without      string // the declared values that these fields never have
	fields       string // "Schema.key", or "QueryType?key"
}

// closedEnumerations become "enum". Generated clients refuse other values, so each set is complete by its nature, or
// requests have it.
func closedEnumerations() []enumeration {
	return []enumeration{
		{"../access/users/roles.go:Admin", "standby", "NewUser.role User.role NewAccess.role"},
		{"../access/users/roles.go:Admin", "", "Access.role NewAccessToken.role Self.role LoggedIn.role"},
		{"durability.go:Disk", "", "NewVolume.durability NewClone.durability NewImport.durability Adopt.durability " +
			"NewDurability.durability VolumeSettings.durability Volume.durability Share.durability " +
			"Rehearsal?durability"},
		{"volume_use.go:UseShared", "unknown", "NewVolume.use NewImport.use SetUse.use VolumeSettings.use " +
			"Rehearsal?use"},
		{"volume_use.go:UseShared", "", "Volume.use Share.use"},
		{"../../internal/catalog/hosts.go:PathsVirtual", "", "NewHost.paths NewLUN.paths NewExport.paths " +
			"SetPaths.paths Host.paths LUN.paths Rehearsal?paths"},
		{"../../internal/catalog/shares.go:SquashRoot", "", "ShareRule.squash NewShareRule.squash"},
		{"../monitor/notify/send.go:forms", "", "NewReceiver.form Receiver.form"},
		{"events.go:eventLevels", "", "NewReceiver.least Receiver.least Event.level Alert.level AlertSummary.level " +
			"Problem.level eventsQuery?level"},
		{"operator_rules.go:ByAdmins", "", "Rules.delete_for_good SetRules.delete_for_good"},
		{"space.go:TrashKeeps", "", "Space.trash SetSpace.trash"},
		{"standby.go:PruneNow", "", "PairStandby.prune SetStandby.prune"},
		{"guest_freeze.go:FreezeBegin", "", "FreezeStep.step"},
		{"../../internal/catalog/guests.go:BootTestStarted", "", "GuestProof.result"},
		{"history.go:LastHour", "", "History.range HistoryQuery?range"},
		{"load.go:LastMinute history.go:LastHour", "", "Load.range LoadQuery?range"},
		{"whatif.go:IfNodeRemoved whatif.go:IfMaintenance", "", "WhatIf?command"},
		{"audit_entries.go:AuditChange", "", "AuditRecord.kind AuditQuery?kind AuditFilter?kind"},
		{"audit_access.go:CodeOfApp", "", "LoggedIn.code Enrolled.code"},
		{"backup_jobs.go:JobWaiting", "", "BackupJob.state"},
		{"directory.go:EntryFile", "", "DirectoryEntry.type"},
		{"directory.go:EntrySame", "", "DirectoryEntry.now"},
		{"guest_freeze.go:CrashConsistent", "", "Backup.consistency Snapshot.consistency"},
		{"protection.go:ItemDone", "", "ProtectionItem.state"},
		{"states.go:NodeAlive", "", "Node.state"},
		{"states.go:RoleStorage", "", "Node.role"},
		{"states.go:SafetyGood", "", "Safety.level"},
		{"tasks.go:TaskRunning", "", "Task.state PoolMove.state"},
	}
}

// openEnumerations become "x-extensible-enum". Only answers have them, and a later release may add a value, which must
// not break a client that was generated earlier.
func openEnumerations() []enumeration {
	return []enumeration{
		{"errors.go:ErrInvalid", "", "Error.code"},
		{"../../internal/fault/facts.go:NameTaken", "", "Error.reason"},
		{"../../internal/catalog/snapshot_commands.go:ByPerson", "", "Snapshot.by"},
		{"../../internal/catalog/standby_points.go:PinnedVolumeForced", "", "RecoveryPoint.pinned"},
		{"../../internal/catalog/standby_promotion.go:PromotionPulling", "", "Standby.promotion"},
		{"backup_jobs.go:JobBackup", "", "BackupJob.kind"},
		{"backup_restore.go:StepPlanned", "", "SiteStep.state"},
		{"catalog_compare.go:CatalogEqual", "", "ComparedNode.result"},
		{"connectors.go:HostPassword", "", "ConnectorFault.cause"},
		{"disk_encryption.go:SpareWaiting", "", "SpareStatus.state"},
		{"disks.go:DiskOK", "", "NodeDisk.health"},
		{"disks.go:DiskPool", "", "NodeDisk.use NodeDisk.holds"},
		{"notify.go:Untried", "", "Receiver.state"},
		{"notify.go:Untried heartbeat.go:HeartbeatOff", "", "Heartbeat.state"},
		{"owner.go:Proxmox", "", "Owner.system"},
		{"pool_findings.go:FindingInactive", "", "PoolFinding.kind"},
		{"pool_layers.go:LayerZpool", "", "PoolLayer.kind"},
		{"pool_layers.go:LayerOK", "", "PoolLayer.state"},
		{"replica_tls.go:TrafficOn", "", "Encryption.traffic"},
		{"repositories.go:RepositoryS3", "", "Repository.kind AddedRepository.kind"},
		{"safety.go:ClaimStopped", "", "Safety.claim"},
		{"schedule.go:DestinationOK", "", "Destination.state"},
		{"standby.go:SitePrimary", "", "Standby.role"},
		{"standby.go:PeerServing", "", "Standby.former PromotionPlan.primary"},
		{"standby.go:ObstacleNoPoint", "", "SiteObstacle.kind"},
		{"standby_peer.go:ReportState", "", "SiteReport.kind"},
		{"states.go:PoolOK", "", "Pool.state"},
		{"states.go:ReplicaInSync", "", "Replica.state"},
		{"states.go:ReplicaMoving", "", "Replica.leaves"},
		{"tasks.go:TaskResync tasks.go:TaskBackup", "", "Task.kind"},
		{"virtual_address.go:SourceFile", "", "VirtualAddress.source CatalogCopies.source NodeUPS.source Space.from"},
		{"volume_rename.go:LeavesSchedule", "", "RenameEffect.kind"},
	}
}

// enumerators has a function for each field with an enumeration, which adds the values to the field's schema.
type enumerators map[string]func(*huma.Schema)

func readEnumerations() (enumerators, error) {
	all, closed := enumerators{}, closedEnumerations()

	for i, e := range slices.Concat(closed, openEnumerations()) {
		var values []any
		for declaration := range strings.FieldsSeq(e.declarations) {
			file, name, _ := strings.Cut(declaration, ":")

			declared, err := declaredValues(file, name)
			if err != nil {
				return nil, err
			}

			for _, value := range declared {
				if !slices.Contains(strings.Fields(e.without), value) {
					values = append(values, value)
				}
			}
		}

		for field := range strings.FieldsSeq(e.fields) {
			all[field] = func(s *huma.Schema) {
				if i < len(closed) {
					s.Enum = values
				} else {
					s.Extensions = map[string]any{"x-extensible-enum": values}
				}
			}
		}
	}

	return all, nil
}

func (e enumerators) addTo(schema *huma.Schema, field string) {
	if add := e[field]; add != nil {
		add(schema)
	}
}

// declaredValues returns the strings of the declaration that has a name. Those in arguments of calls and in the values
// of maps do not count.
func declaredValues(file, name string) (values []string, err error) {
	source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	var collect func(ast.Node) bool
	collect = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			return false
		case *ast.KeyValueExpr:
			if _, isEntry := n.Key.(*ast.BasicLit); isEntry {
				return collect(n.Key)
			}
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil {
				values = append(values, text)
			}
			return false
		}
		return true
	}

	for _, d := range source.Decls {
		if declares(d, name) {
			ast.Inspect(d, collect)
		}
	}

	if len(values) == 0 {
		return nil, fmt.Errorf("%s declares no values under the name %s", file, name)
	}

	return values, nil
}

func declares(d ast.Decl, name string) bool {
	if function, isFunction := d.(*ast.FuncDecl); isFunction {
		return function.Name.Name == name
	}

	return slices.ContainsFunc(d.(*ast.GenDecl).Specs, func(s ast.Spec) bool {
		value, isValue := s.(*ast.ValueSpec)
		return isValue && value.Names[0].Name == name
	})
}

type documentedField struct {
	Description string   `json:"description"`
	Closed      []string `json:"enum"`
	Open        []string `json:"x-extensible-enum"`
}

func documentedFields(t *testing.T) map[string]documentedField {
	encoded, err := newWorld(t).a.server.openAPI()
	if err != nil {
		t.Fatal(err)
	}

	var document struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]documentedField }
		}
	}
	if err := json.Unmarshal(encoded, &document); err != nil {
		t.Fatal(err)
	}

	fields := map[string]documentedField{}
	for name, schema := range document.Components.Schemas {
		for key, field := range schema.Properties {
			fields[name+"."+key] = field
		}
	}

	return fields
}

func TestEachEnumerationBelongsToAField(t *testing.T) {
	fields, queries := documentedFields(t), map[string]bool{}
	for _, c := range newWorld(t).a.server.calls {
		if c.query == nil {
			continue
		}
		for f := range fieldsOf(c.query) {
			queries[c.query.Name()+"?"+f.Tag.Get("query")] = true
		}
	}

	for _, e := range slices.Concat(closedEnumerations(), openEnumerations()) {
		for name := range strings.FieldsSeq(e.fields) {
			if f := fields[name]; len(f.Closed)+len(f.Open) == 0 && !queries[name] {
				t.Errorf("the document has no field %s with the values of %s", name, e.declarations)
			}
		}
	}

	if got, want := fields["NewUser.role"].Closed, "read-only operator admin plugin"; strings.Join(got, " ") != want {
		t.Errorf("the roles of a new user are %q, want %s", got, want)
	}
}

// The comments are an independent source: they name the values that a field's author has meant.
func TestEnumerationsAgreeWithTheCommentsOfFields(t *testing.T) {
	fields, quoted := documentedFields(t), regexp.MustCompile(`"([a-z][a-z0-9 -]*)"`)

	for name, field := range fields {
		var words []string
		for _, match := range quoted.FindAllStringSubmatch(field.Description, -1) {
			words = append(words, match[1])
		}

		hasAllWords := func(f documentedField) bool {
			values := slices.Concat(f.Closed, f.Open)
			return !slices.ContainsFunc(words, func(word string) bool { return !slices.Contains(values, word) })
		}

		if len(field.Closed)+len(field.Open) > 0 {
			if !hasAllWords(field) {
				t.Errorf("the comment of %s names %q, want only values of its enumeration", name, words)
			}
			continue
		}

		for other, f := range fields {
			if len(words) > 1 && hasAllWords(f) {
				t.Errorf("%s has no enumeration, want that of %s, which has %q", name, other, words)
				break
			}
		}
	}
}
