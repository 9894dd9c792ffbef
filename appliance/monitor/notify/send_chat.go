package notify

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// chat is a service whose incoming webhooks show neither our JSON nor that of Slack. Some of them answer with success
// all the same, so the address decides about the format, whichever of these two forms the receiver has.
type chat struct {
	name    string
	domains []string
	body    func(text string) map[string]any // nil: the service is not supported
	maxText int                              // in bytes
	// isWorkflow says that the admin's own flow may read our JSON, which a webhook therefore gets beside the body.
	isWorkflow bool
}

var chats = []chat{
	{name: "Teams", body: teamsBody, maxText: 6000, isWorkflow: true, domains: []string{"api.powerplatform.com",
		"api.gov.powerplatform.microsoft.us", "logic.azure.com", "logic.azure.us", "webhook.office.com"}},
	{name: "Discord", body: discordBody, maxText: 1900, domains: []string{"discord.com", "discordapp.com"}},
	{name: "Google Chat", body: googleChatBody, maxText: 4000, domains: []string{"chat.googleapis.com"}},
	{name: "Telegram", body: telegramBody, maxText: 4000, domains: []string{"api.telegram.org"}},
	{name: "DingTalk", domains: []string{"oapi.dingtalk.com"}},
	{name: "Feishu or Lark", domains: []string{"open.feishu.cn", "open.larksuite.com"}},
	{name: "WeCom", domains: []string{"qyapi.weixin.qq.com"}},
}

// chatOf returns the chat to which a receiver's address belongs, if it needs a format of its own.
func chatOf(r catalog.Receiver) (chat, bool) {
	u, err := input.URL(string(r.URL))
	// Discord takes the format of Slack at an address with this ending.
	if err != nil || r.Form != "webhook" && r.Form != "slack" || strings.HasSuffix(u.Path, "/slack") {
		return chat{}, false
	}

	isItsDomain := func(domain string) bool { return strings.HasSuffix("."+strings.ToLower(u.Hostname()), "."+domain) }
	for _, c := range chats {
		if slices.ContainsFunc(c.domains, isItsDomain) {
			return c, true
		}
	}

	return chat{}, false
}

// IsChat tells whether a webhook's address belongs to a chat, which checks no signature.
func IsChat(address string) bool {
	_, isChat := chatOf(catalog.Receiver{Form: "webhook", URL: catalog.Secret(address)})

	return isChat
}

// check returns an error if the chat cannot show any message.
func (c chat) check() error {
	if c.body == nil {
		return invalidSetting("url", "%s would show no message of pmsApp: use email, or another chat", c.name)
	}

	return nil
}

func (c chat) send(ctx context.Context, r catalog.Receiver, m Message) error {
	if err := c.check(); err != nil {
		return err
	}

	return sendTruncated(m.subject()+"\n\n"+m.Text(), c.maxText, func(text string) error {
		body := c.body(text)
		if c.isWorkflow && r.Form == "webhook" {
			return sendSigned(ctx, r, m, struct {
				Message
				Type        any `json:"type"`
				Attachments any `json:"attachments"`
			}{m, body["type"], body["attachments"]})
		}

		return postJSON(ctx, r, m, http.MethodPost, string(r.URL), body, nil)
	})
}

// teamsBody returns an Adaptive Card. Unlike a TextBlock, a TextRun interprets no Markdown.
func teamsBody(text string) map[string]any {
	type object = map[string]any

	var lines []object
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' }) {
		lines = append(lines, object{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": line}}})
	}

	return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive",
		"content": object{"type": "AdaptiveCard", "version": "1.2", "body": lines}}}}
}

func discordBody(text string) map[string]any {
	return map[string]any{"content": codeBlock(text), "allowed_mentions": map[string]any{"parse": []string{}}}
}

// googleChatBody breaks up mentions with a zero-width space, because Google Chat cannot switch them off.
func googleChatBody(text string) map[string]any {
	return map[string]any{"text": codeBlock(strings.ReplaceAll(text, "<users/", "<\u200busers/"))}
}

// telegramBody leaves the chat to the parameter chat_id of the address.
func telegramBody(text string) map[string]any { return map[string]any{"text": text} }

// codeBlock keeps a chat from interpreting a text as Markdown.
func codeBlock(text string) string { return "```\n" + strings.ReplaceAll(text, "`", "'") + "\n```" }
