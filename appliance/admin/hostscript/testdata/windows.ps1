# Parses scripts for Hyper-V, and runs them against stand-ins of Windows' cmdlets. It reads a list of cases as JSON, and
# prints what each run did. A stand-in has only parameters that the real cmdlet has, and refuses all others.
param([string]$Cases)
$ErrorActionPreference = 'Stop'

function Record([string]$Text) { $global:win.Calls.Add($Text) }
function Test-Fact([string]$Name) { $Name -in $global:win.Facts }

# Test-Refusal tells whether a kind of start still fails, which it does for an hour.
function Test-Refusal([string]$Kind) {
    if (-not (Test-Fact "refused-$Kind") -or $win.Seconds -ge 3600) { return $false }

    $win.Refusals++
    if ($win.Refusals -eq 100) { Record 'The pauses between the starts do not grow.' }
    $true
}

# While the task waits for a guest, an admin imports a marked copy. With "repaired" the guest is then run for a minute.
function Invoke-LateAdmin {
    if ($win.Seconds -eq 600) { $win.VMs += @{ Id = 'copy'; Notes = 'after_pmsapp'; State = 'Off' } }
    if ((Test-Fact repaired) -and $win.Seconds -eq 810) { $win.VMs[0].State = 'Running' }
    if ((Test-Fact repaired) -and $win.Seconds -eq 870) { $win.VMs[0].State = 'Off' }
}

# During the pauses of a boot, an admin stops the guest that another task has started, and a pending role fails.
function Start-Sleep {
    [CmdletBinding()] param($Seconds)
    $win.Pauses++
    $win.Seconds += $Seconds
    if (Test-Fact refused-guest) { Invoke-LateAdmin }
    if ($win.Pauses -gt 10000) { throw 'The script does not end.' }
    if (Test-Fact stopped-meanwhile) { $win.VMs[0].State = if ($win.Pauses -eq 1) { 'Running' } else { 'Off' } }
    if ($win.Role.State -eq 'Pending' -and $win.Pauses -gt 50) { $win.Role.State = 'Failed' }
    if ($win.Pauses -ge $win.FirstReadyAt -and $win.First.State -eq 'OffCritical') {
        $win.First.State = 'Off'
        $win.First.Notes = 'after_pmsapp=9'
    }
}
function Set-Service { [CmdletBinding()] param($Name, $StartupType) $win.Startup = "$Name $StartupType" }
function Start-Service { [CmdletBinding()] param($Name) $win.Started = $Name }
function Get-Service {
    [CmdletBinding()] param([ValidateSet('ClusSvc')]$Name)
    if (Test-Fact cluster) { [pscustomobject]@{ Name = 'ClusSvc'; Status = 'Running'; StartType = 'Automatic' } }
    if (Test-Fact no-member) { [pscustomobject]@{ Name = 'ClusSvc'; Status = 'Stopped'; StartType = 'Disabled' } }
}
function Get-InitiatorPort { [pscustomobject]@{ NodeAddress = 'iqn.1991-05.com.microsoft:HV1' } }
function Get-StorageSetting { [pscustomobject]@{ NewDiskPolicy = $win.Policy } }
function Set-StorageSetting {
    [CmdletBinding()] param($NewDiskPolicy)
    $win.Policy = $NewDiskPolicy
    Record "policy $NewDiskPolicy"
}

function Get-ChildItem { [CmdletBinding()] param($Path) '0000', '0001' | ForEach-Object { @{ PSPath = "$Path\$_" } } }
function Get-ItemProperty {
    [CmdletBinding()] param($Path)
    switch -Wildcard ($Path) {
        '*\0000' { @{ DriverDesc = 'Microsoft Storage Spaces Controller' } }
        '*\0001' { @{ DriverDesc = 'Microsoft iSCSI Initiator' } }
        default {
            if (Test-Fact looks-often) { $win.Registry.PathRecoveryInterval = 10 }
            $win.Registry
        }
    }
}
function Set-ItemProperty {
    [CmdletBinding()] param($Path, $Name, $Value, [ValidateSet('DWord')]$Type)
    $win.Registry[$Name] = $Value
    Record "registry $($Path -replace '.*[}t]\\(?=[0S])')\$Name $Value"
}

function Get-WindowsFeature {
    [CmdletBinding()] param($Name)
    if (Test-Fact desktop) { throw [Management.Automation.CommandNotFoundException]::new('Only servers have it.') }
    @{ InstallState = if (Test-Fact mpio) { 'Installed' } else { $win.MPIO } }
}
function Install-WindowsFeature {
    [CmdletBinding()] param($Name)
    $win.MPIO = 'Installed'
    Record "install $Name"
    @{ RestartNeeded = $(if (Test-Fact restart) { 'Yes' } else { 'No' }) }
}
function Get-MSDSMSupportedHW { $win.Claims | ForEach-Object { @{ VendorId = $_.PadRight(8) } } }
function New-MSDSMSupportedHW {
    [CmdletBinding()] param($VendorId, $ProductId)
    $win.Claims += $VendorId
    Record "claim $VendorId $ProductId"
}
function Update-MPIOClaimedHW { [CmdletBinding(SupportsShouldProcess)] param() }

function Get-IscsiTargetPortal { $win.Portals | ForEach-Object { @{ TargetPortalAddress = $_ } } }
function Update-IscsiTargetPortal { [CmdletBinding()] param($TargetPortalAddress, [uint16]$TargetPortalPortNumber) }
function New-IscsiTargetPortal {
    [CmdletBinding()] param($TargetPortalAddress, [uint16]$TargetPortalPortNumber)
    if (Test-Fact "dead $TargetPortalAddress") { throw 'Connection Failed.' }
    if ($win.Started -ne 'MSiSCSI' -or $win.Startup -ne 'MSiSCSI Automatic') { throw 'The service is off.' }
    $win.Portals += $TargetPortalAddress
}
function Get-IscsiSession { if ($win.Late -le 0) { $win.Sessions } }
filter Get-IscsiConnection { @{ TargetAddress = $_.Address } }
function Set-IscsiChapSecret { [CmdletBinding()] param([string]$ChapSecret) $win.Mutual = $ChapSecret }
function Connect-IscsiTarget {
    [CmdletBinding()] param($NodeAddress, $TargetPortalAddress, [uint16]$TargetPortalPortNumber, [bool]$IsPersistent,
        [bool]$IsMultipathEnabled, [string]$AuthenticationType, [string]$ChapUsername, [string]$ChapSecret)
    if (Test-Fact refused) { throw 'Authentication Failure.' }
    $win.Sessions += @{ TargetNodeAddress = $NodeAddress; Address = $TargetPortalAddress; IsConnected = $true }
    Record "connect $NodeAddress $TargetPortalAddress $TargetPortalPortNumber $IsPersistent $IsMultipathEnabled"
    if ($AuthenticationType) { Record "$AuthenticationType $ChapUsername $ChapSecret $($win.Mutual)" }
}
function Update-HostStorageCache { $win.Late-- }

# Get-Disk covers all members of a cluster (Microsoft's reference of Get-Disk), and the disks of the others have no number
# (ansible-collections/community.windows, pull request 652). No source tells whether "numbered" and "owned" can happen.
function Get-Disk {
    if (-not $MyInvocation.ExpectingInput) {
        @{ Number = 0; SerialNumber = $null }
        $number = if (Test-Fact numbered) { 7 } else { $null }
        if (Test-Fact cluster) { @{ Number = $number; SerialNumber = $case.Serial; IsClustered = Test-Fact owned } }
    }
    if (-not $win.Sessions -or $win.Late -gt 0 -or (Test-Fact owned)) { return }

    @{ Number = 1; SerialNumber = "$($case.Serial) " }
    if (Test-Fact unjoined) { @{ Number = 2; SerialNumber = $case.Serial } }
}

function New-ScheduledTaskAction { [CmdletBinding()] param($Execute, $Argument) $Argument }
function New-ScheduledTaskTrigger { [CmdletBinding()] param([switch]$AtStartup) }
function New-ScheduledTaskSettingsSet {
    [CmdletBinding()] param([switch]$AllowStartIfOnBatteries, [switch]$DontStopIfGoingOnBatteries,
        [TimeSpan]$ExecutionTimeLimit = '3.00:00') # the default in Microsoft's reference of this cmdlet
    if ($ExecutionTimeLimit.Ticks) { Record "time limit $ExecutionTimeLimit" }
}

# A function of a module does not see the $ErrorActionPreference of a script (PowerShell/PowerShell, issue 4568).
function Register-ScheduledTask {
    [CmdletBinding()] param($TaskName, $User, [switch]$Force, $Action, $Trigger, $Settings)
    if (-not $PSBoundParameters.ContainsKey('ErrorAction')) { $ErrorActionPreference = 'Continue' }
    if (Test-Fact denied) { return Write-Error 'Access is denied.' }

    if (-not $win.Task) { Record "task $TaskName" } elseif (-not $Force) { throw 'The task exists.' }
    $win.Task = $Action
}

function Get-Cluster { [CmdletBinding()] param() 'cluster' }
function Get-ClusterResource { $win.Witness }
function Get-ClusterSharedVolume { $win.Volume, @{ Name = 'retired'; State = 'Offline' } }

# Microsoft's "Group Common Properties", Priority: 3000 is high, 2000 the default, and 0 starts nothing automatically.
function New-Role([string]$Name, [string]$State, [int]$Priority = 2000) {
    @{ Id = $Name; Name = $Name; State = $State; GroupType = 'VirtualMachine'; Priority = $Priority }
}
function Get-ClusterGroup { @($win.Role, (New-Role stopped Offline), (New-Role manual Failed 0)) + $win.MoreRoles }
filter Start-ClusterResource {
    if (Test-Refusal disk) { return Write-Error 'The disk did not come online.' }
    if ((Test-Fact unserved) -and $win.Pauses -lt 50) { return }
    $_.State = 'Online'
    Record "start $($_.Name), late $($win.Late)"
}

# Without -Wait it returns when the start has ended (Microsoft's reference of Start-ClusterGroup).
filter Start-ClusterGroup {
    if (Test-Refusal role) { return Write-Error 'The role did not come online.' }
    if ((Test-Fact unserved) -and $win.Pauses -lt 50) { return }
    if ($_.Name -eq 'high' -and $win.Pauses -lt $win.FirstReadyAt) { return }
    $_.State = 'Online'
    Record "start $($_.Name)"
}
function Get-VM {
    [CmdletBinding()] param($Id)
    if ((Test-Fact no-service) -and $win.Seconds -lt 3600) { return Write-Error 'The service does not run.' }
    $win.VMs | Where-Object { -not $Id -or $_.Id -eq $Id }
}
function Start-VM {
    [CmdletBinding()] param($VM)
    if (Test-Refusal guest) { return Write-Error 'The disk is locked.' }
    if ($VM.State -eq 'OffCritical' -or ($VM.Id -eq 'first' -and $win.Pauses -lt $win.FirstReadyAt)) {
        return Write-Error 'The operation failed because the file was not found.'
    }
    $VM.State = 'Running'
    Record "start $($VM.Id), late $($win.Late)"
}

# Add-OrderedGuest adds guests and roles, of which the first ones have a second disk that comes later. A guest without
# its storage has the state OffCritical (Microsoft's reference of Msvm_ComputerSystem.RequestStateChange lists it). No
# source tells whether it shows its notes then, so "no-notes" hides them.
function Add-OrderedGuest {
    $win.FirstReadyAt = if (Test-Fact first-very-late) { 50 } else { 30 }
    $win.First = @{ Id = 'first'; Notes = 'after_pmsapp=9'; State = 'Off' }
    if (Test-Fact critical) { $win.First.State = 'OffCritical' }
    if (Test-Fact no-notes) { $win.First.Notes = '' }

    $win.VMs += @{ Id = 'second'; Notes = "Web.`nafter_pmsapp=10"; State = 'Saved' }, $win.First
    $win.MoreRoles = (New-Role low Failed 1000), (New-Role high Failed 3000)
}

function Invoke-Run([string]$File, [hashtable]$Arguments = @{}) {
    $win.Calls = [Collections.Generic.List[string]]::new()
    $errors = $null
    $null = [Management.Automation.Language.Parser]::ParseFile($File, [ref]$null, [ref]$errors)
    $failure = "$errors"
    if (-not $failure) {
        try { & $File @Arguments *>$null } catch { $failure = "$_" }
    }
    @{ Calls = @($win.Calls); Error = $failure }
}

$chapSecret = $env:PMSAPP_CHAP_SECRET
$results = foreach ($case in Get-Content -Raw $Cases | ConvertFrom-Json) {
    $env:PMSAPP_CHAP_SECRET = $chapSecret
    if ('encrypted-secret' -in $case.Facts) { $env:PMSAPP_CHAP_SECRET = '$ANSIBLE_VAULT;1.1;AES256' }
    if ('two-lines' -in $case.Facts) { $env:PMSAPP_CHAP_SECRET += "`nuser=anna" }
    if ('saved-secret' -in $case.Facts) { $env:PMSAPP_CHAP_SECRET += "`r`n" }

    $global:win = @{ Facts = $case.Facts; Policy = 'OnlineAll'; MPIO = 'Available'; Claims = @('Vendor 8'); Late = 0
        MoreRoles = @()
        Portals = @(); Sessions = @(); Registry = @{ MaxRequestHoldTime = 60; TimeOutValue = 120; PDORemovePeriod = 20 }
        VMs = @{ Id = 'marked'; Name = 'mail'; Notes = 'Mail. after_pmsapp'; State = 'Off' },
            @{ Id = 'other'; State = 'Off' },
            @{ Id = 'clustered'; Notes = 'after_pmsapp'; State = 'Off'; IsClustered = $true } }
    $result = @{ First = Invoke-Run $case.File; Second = Invoke-Run $case.File }
    if ($win.Task -match '-File "(.*)" -DiskSerial (\S+) -TargetName (\S+)$') {
        $win.Late = if (Test-Fact very-late) { 8700 } else { 3 }
        $win.Pauses = 0
        $win.Seconds = 0
        $win.Witness = @{ Id = 'witness'; Name = 'witness'; State = 'Failed'; ResourceType = 'Physical Disk' }
        $win.Volume = @{ Id = 'csv'; Name = 'csv'; State = 'Failed' }
        $win.Role = New-Role db Failed
        if (Test-Fact ordered) { Add-OrderedGuest }
        if (Test-Fact pending) { $win.Role.State = 'Pending' }

        $arguments = @{ DiskSerial = $Matches[2]; TargetName = $Matches[3] }
        if (Test-Fact older-task) { $arguments.Remove('TargetName') }
        $logs = Join-Path (Split-Path $Matches[1]) *.log
        $result.Boot = Invoke-Run $Matches[1] $arguments
        $result.Log = "$(Get-Content -Path $logs -ErrorAction Ignore)"
        Remove-Item -Path $logs
    }
    $result
}
ConvertTo-Json -Depth 4 -EscapeHandling EscapeNonAscii @($results)
